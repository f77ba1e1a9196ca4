/**
 * Aspects that correct tags after the user's own aspects have run. Users tag whole stacks with an aspect that sets
 * `tags` on every construct that has them. The aspects here belong to single constructs, so CDKTF runs them after those
 * of the stack and of the cluster.
 *
 * @see https://developer.hashicorp.com/terraform/cdktf/concepts/aspects
 */
import type { EbsVolume } from "@cdktf/provider-aws/lib/ebs-volume";
import type { Instance } from "@cdktf/provider-aws/lib/instance";
import { Aspects, Fn, Token, type TerraformElement } from "cdktf";
import { valueAt } from "../cluster/schema-issues";

/** Returns the tags set on a resource so far, including with `addOverride`. The result can be a CDKTF token. */
export function tagsOf(resource: EbsVolume | Instance): Record<string, string> {
  const path = ["resource", resource.terraformResourceType, resource.friendlyUniqueId, "tags"];
  return valueAt(resource.toTerraform(), path) as Record<string, string>;
}

/** Keeps a resource or data source untagged, even if a user's CDKTF aspect tags the whole stack. */
export function keepUntagged(element: TerraformElement & { resetTags?: () => void }): void {
  // Removing the tags with `addOverride` would clutter the metadata in the synthesized JSON.
  const overrides = valueAt(element, ["rawOverrides"]) as { tags?: unknown };
  Aspects.of(element).add({ visit: () => element.resetTags?.() });
  Aspects.of(element).add({ visit: () => delete overrides.tags });
}

/**
 * Adds a CDKTF aspect that copies the data volume's tags, except `Name`, to the instance's `volume_tags`. Without it,
 * the volume would lose its tags, because the AWS provider overwrites them with `volume_tags`.
 *
 * @param volume the data volume. Construct it before `instance`, so that tags added by other aspects are copied too.
 */
export function shareVolumeTags(volume: EbsVolume, instance: Instance): void {
  const name = { Name: instance.volumeTagsInput!["Name"]! };
  const visit = (): void => {
    const own = instance.volumeTagsInput;
    const shared = tagsOf(volume);
    instance.volumeTags = [own, shared].some((tags) => Token.isUnresolved(tags))
      ? Token.asStringMap(Fn.merge([own, shared, name]))
      : { ...own, ...shared, ...name };
  };
  Aspects.of(instance).add({ visit });
}
