// Scenarios in which all nodes go down, and not all return as they were. outage-stories.test.ts runs them.
import type { Clock } from '../../../broker/runtime/clock.ts'
import type { SimNode } from '../../../clients/simulate/world/node.ts'
import { buildBatch } from '../../../protocol/records/builder.ts'
import { pause } from '../../../storage/files/pause.ts'
import { create, play, stateOf, write } from './stories.ts'

export interface Outage {
  readonly seed?: number
  readonly minIsr: number
  /** Node 2 is killed at the time of node 1's snapshot, so only node 3 has the later records and metadata. */
  readonly isSecondBehind?: boolean
  /** The nodes shut down gracefully in this order. By default, all lose power at once. */
  readonly shutdownOrder?: readonly number[]
  /** How long after the others node 3 starts. */
  readonly thirdDelayMs: number
  /** How long node 2 takes to open its logs. It votes meanwhile. */
  readonly secondRecoveryMs?: number
}

export interface Outcome {
  /** The offset of the first record after the outage. */
  readonly nextOffset: number | null
  /** All nodes have the same records and the same partition metadata, with all replicas in sync. */
  readonly areReplicasEqual: boolean
  /** The nodes that report records that they have quarantined as a possible loss. */
  readonly quarantinedBy: readonly number[]
}

/** No high watermark is stored, so that only the logs tell what was committed. */
const SETTINGS = { 'replica.high.watermark.checkpoint.interval.ms': 600_000 }

/** Five records are acknowledged. Node 1 returns from the outage on a snapshot that has the first two. */
export function returnOnOldSnapshot(outage: Outage): Promise<Outcome> {
  return play({ brokers: 3, seed: outage.seed ?? 1, settings: SETTINGS }, async (world, courier) => {
    const { clock } = courier.room
    const [first, second, third] = world.nodes as [SimNode, SimNode, SimNode]
    await create(courier, 'orders', [1, 2, 3], { 'min.insync.replicas': String(outage.minIsr) })
    for (let count = 0; count < 2; count++) await write(courier, 'orders')
    const snapshot = first.disk.snapshot()
    if (outage.isSecondBehind) {
      second.kill()
      await pause(clock, 1000)
      // Each restart adds epochs of the quorum and of the partition that the other two disks will not know.
      for (const node of [first, third]) {
        await node.stop()
        await node.start()
        await pause(clock, 1000)
      }
    }
    for (let count = 0; count < 3; count++) await write(courier, 'orders')
    for (const id of outage.shutdownOrder ?? []) await world.node(id).stop()
    for (const node of world.nodes) node.powerOff('drop')
    first.disk.replaceBy(snapshot)

    const started = Promise.all([
      first.start(),
      second.start(),
      outage.secondRecoveryMs && delayRecovery(second, clock, outage.secondRecoveryMs),
      pause(clock, outage.thirdDelayMs).then(() => third.start())
    ])
    const nextOffset = await write(courier, 'orders')
    for (let count = 0; count < 4; count++) await write(courier, 'orders')
    await started
    await pause(clock, 8000)
    const quarantinedBy = world.nodes.filter(hasQuarantined).map(node => node.id)
    const isInSync = first.services?.metadata.image.topicsByName.get('orders')?.partitions[0]?.isr.length === 3
    return { nextOffset, areReplicasEqual: isInSync && new Set(world.nodes.map(stateOf)).size === 1, quarantinedBy }
  })
}

async function delayRecovery(node: SimNode, clock: Clock, delayMs: number): Promise<void> {
  while (node.services === null) await pause(clock, 1)
  const { partitions, clock: nodeClock } = node.services
  const openLogs = partitions.openLogs.bind(partitions)
  partitions.openLogs = () => pause(nodeClock, delayMs).then(openLogs)
}

function hasQuarantined({ services }: SimNode): boolean {
  return services!.catalog.online.some(each => each.parts.truncatedRecords.count() > 0)
}

/** All nodes lose power, and the leader returns late with one more record than the others. With `isAcknowledged`, node 2
 *  had failed before that record, and node 3 returns on a snapshot of that time. Returns the leader's quarantine counts. */
export function lateLeader(isAcknowledged: boolean): Promise<{ possibleLoss: number; uncommitted: number }> {
  return play({ brokers: 3, settings: SETTINGS }, async (world, courier) => {
    const { clock } = courier.room
    const [first, second, third] = world.nodes as [SimNode, SimNode, SimNode]
    await create(courier, 'orders', [1, 2, 3], { 'min.insync.replicas': '2' })
    await write(courier, 'orders')
    await pause(clock, 1000)
    const snapshot = third.disk.snapshot()
    second.powerOff('drop')
    if (isAcknowledged) await write(courier, 'orders')
    third.powerOff('drop')
    if (isAcknowledged) third.disk.replaceBy(snapshot)
    else
      first
        .services!.partitions.locate('orders', null, 0)
        .partition!.append(buildBatch({ records: [{ timestamp: clock.nowMs(), key: null, value: null }] }))
    await pause(clock, 500)
    first.powerOff('drop')
    await Promise.all([second.start(), third.start()])
    await write(courier, 'orders')
    await first.start()
    await pause(clock, 3000)
    const { truncatedRecords } = first.services!.catalog.online[0]!.parts
    return { possibleLoss: truncatedRecords.count(), uncommitted: truncatedRecords.uncommittedCount }
  })
}

/** The three brokers of a partition lose power, and `missing` stays away. With seven nodes, the quorum is not affected.
 *  Returns the offset of the next record, or null if the partition accepts none. */
export function powerFailure(o: { readonly nodes: 3 | 7; readonly missing: number }): Promise<number | null> {
  return play({ brokers: o.nodes }, async (world, courier) => {
    const { clock } = courier.room
    const replicas = world.nodes.slice(-3)
    await create(
      courier,
      'orders',
      replicas.map(node => node.id),
      { 'min.insync.replicas': '1' }
    )
    await write(courier, 'orders')
    for (const node of replicas) node.powerOff('drop')
    await pause(clock, 10_000)
    await Promise.all(replicas.filter(node => node.id !== o.missing).map(node => node.start()))
    const untilMs = clock.monotonicMs() + 60_000
    return await write(courier, 'orders', () => clock.monotonicMs() > untilMs)
  })
}
