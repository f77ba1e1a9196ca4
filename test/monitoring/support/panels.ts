interface Panel {
  readonly title: string;
  readonly description?: string;
  readonly targets: readonly { readonly expr: string; readonly legendFormat?: string }[];
  readonly fieldConfig: {
    readonly defaults: {
      readonly thresholds?: { readonly steps: { value: number | null; color: string }[] };
    };
  };
}

export const panelsIn = (dashboard: string): Panel[] => (JSON.parse(dashboard) as { panels: Panel[] }).panels;

/** Replaces the variables as Grafana does. */
export const queryFor = (cluster: string, expression: string): string =>
  expression
    .replaceAll("$cluster", cluster)
    .replaceAll("$__rate_interval", "5m")
    .replaceAll("$__interval", "15s");
