// The settings with which a cluster that runs an earlier release replicates as this one does by default.

export function replicatedIn(brokers: number): string[] {
  const copies = Math.min(3, brokers)
  return [`default.replication.factor=${copies}`, `min.insync.replicas=${Math.max(1, copies - 1)}`]
}
