// The counters of Kafka's RemoteStorageMetrics for each topic, since this broker started.

const ZERO = {
  copyBytes: 0,
  copyRequests: 0,
  copyErrors: 0,
  fetchBytes: 0,
  fetchRequests: 0,
  fetchErrors: 0,
  deleteRequests: 0,
  deleteErrors: 0,
  buildAuxStateRequests: 0,
  buildAuxStateErrors: 0
}

export type RemoteCount = keyof typeof ZERO

export class RemoteCounts {
  readonly total = { ...ZERO }
  readonly byTopic = new Map<string, typeof ZERO>()

  add(topic: string, count: RemoteCount, amount = 1): void {
    const counts = this.byTopic.get(topic) ?? { ...ZERO }
    this.byTopic.set(topic, counts)
    counts[count] += amount
    this.total[count] += amount
  }
}
