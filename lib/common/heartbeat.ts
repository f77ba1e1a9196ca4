import type { Progress } from "./print";

/**
 * Time without output after which a progress line like `still checking the backup (11 s)` is printed. It is just above
 * the 10 s interval at which downloads and Terraform report their own progress.
 */
const MAX_SILENCE_MS = 11_000;

export interface StepProgress extends Progress {
  /**
   * Sets the activity that periodic progress messages show: `checking the backup` gives
   * `still checking the backup (11 s)`. Call it without an argument to pause the messages.
   */
  readonly onStep?: ((step?: string) => void) | undefined;
}

type StepOutput = Pick<StepProgress, "onLine" | "onStep">;

interface Asking {
  readonly ask?: (question: string, expected?: string) => Promise<void>;
}

/** Runs `work`, and prints a progress line like `still checking the backup` when a step has been silent for 11 s. */
export async function withHeartbeat<Io extends StepOutput & Asking, T>(
  io: Io,
  work: (io: Io & StepOutput) => Promise<T>,
): Promise<T> {
  if (io.onStep !== undefined) return work(io);

  let step: string | undefined;
  let beganMs = 0;
  let isAsking = false;
  const timer = setInterval(() => {
    const seconds = Math.round((performance.now() - beganMs) / 1000);
    if (step !== undefined && !isAsking) io.onLine(`still ${step} (${seconds} s)`);
  }, MAX_SILENCE_MS);

  return work({
    ...io,
    onLine(line: string) {
      timer.refresh();
      io.onLine(line);
    },
    onStep(name) {
      [step, beganMs] = [name, performance.now()];
    },
    async ask(question: string, expected?: string) {
      isAsking = true;
      await io.ask!(question, expected).finally(() => (isAsking = false));
    },
  }).finally(() => clearInterval(timer));
}
