// Creates leaders in epoch 3 for tests, and their inputs and effects.
import { type Effect, type Input, lead } from '../../replication/leader.ts'

export const LAG_MS = 100

export function leaderOf(
  replicas: number[],
  o: { isr?: number[]; min?: number; highWatermark?: number; end?: number } = {}
) {
  return lead({
    nodeId: replicas[0]!,
    leaderEpoch: 3,
    partitionEpoch: 7,
    replicas,
    isr: o.isr ?? replicas,
    eligible: new Map(replicas.map(id => [id, 10 + id])),
    minInsyncReplicas: o.min ?? 1,
    replicaLagTimeMaxMs: LAG_MS,
    logStartOffset: 0,
    logEndOffset: o.end ?? 0,
    syncedEndOffset: o.end ?? 0,
    highWatermark: o.highWatermark ?? 0,
    nowMs: 0
  })
}

export const fetched = (by: number, from: number, nowMs = 1): Input => ({
  kind: 'fetched',
  by,
  from,
  logStartOffset: 0,
  brokerEpoch: 10 + by,
  takesRecords: true,
  nowMs
})
export const advance = (to: number): Effect => ({ kind: 'advance-high-watermark', to })
export const propose = (isr: number[], partitionEpoch = 7): Effect => ({
  kind: 'propose-isr',
  isr: isr.map(brokerId => ({ brokerId, brokerEpoch: brokerId === 1 ? -1 : 10 + brokerId })),
  leaderEpoch: 3,
  partitionEpoch
})
