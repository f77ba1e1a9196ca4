/** The refusal of an `/etc/etcd` that others can write to. They could replace `etcd.env`, which root runs. */
import type { Diagnostic } from "../../common/errors";

/**
 * A command that gives `/etc/etcd` to root, and keeps the access of a running etcd, whatever its user and groups are.
 *
 * The mode comes first, because etcd reads its certificate for each connection. The group changes too, because with an
 * ACL, chmod does not change the permissions of the folder's group, which could then keep etcd out.
 */
const GIVE_TO_ROOT = "sudo chmod go-w,a+x /etc/etcd && sudo chown root: /etc/etcd";

/** The problem and its remedy. The remedy lets all users enter the folder; our own keys are in a closed subfolder. */
export const OPEN_CONFIG: Diagnostic = {
  message: "users other than root can write to /etc/etcd",
  remedy: `if it has your own secrets, let only root and etcd read them; then run \`${GIVE_TO_ROOT}\``,
};
