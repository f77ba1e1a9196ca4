/** Network failures. */
import type { Fault } from "./fault";

export const leaderCutOff: Fault = {
  title: "the leader is cut off from the other members, not from its clients",
  async run({ lab, leader, causeFault, waitForReport, repair }) {
    const name = await leader();
    await causeFault(() => lab.cutOff(name));
    await waitForReport(name, /no leader|no quorum/);
    await repair(() => lab.network.endPartitions());
  },
};

export const cablePulled: Fault = {
  title: "one machine's network cable is pulled, then plugged in again",
  async run({ lab, followers, causeFault, waitForReport, repair }) {
    const [name = ""] = await followers();
    await causeFault(() => lab.network.pullCable(name));
    await waitForReport(name, /no connection within/);
    await repair(() => lab.network.plugCable(name));
  },
};
