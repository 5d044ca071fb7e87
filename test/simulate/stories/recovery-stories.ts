// Scenarios in which a cluster loses the majority of its voters, and node 1 is recovered. recovery-stories.test.ts runs
// them.

import assert from 'node:assert/strict'
import { loadConfig } from '../../../broker/config/config.ts'
import { recoverQuorum } from '../../../broker/startup/recover-quorum.ts'
import type { Courier } from '../../../clients/simulate/world/courier.ts'
import { DATA_DIRECTORY, layoutOf, placeOf } from '../../../clients/simulate/world/layout.ts'
import type { SimNode } from '../../../clients/simulate/world/node.ts'
import type { SimulatedCluster } from '../../../clients/simulate/world/world.ts'
import { METADATA_TOPIC, ResourceType } from '../../../protocol/constants.ts'
import { updateFeatures } from '../../../protocol/messages/update-features.ts'
import { ZERO_UUID } from '../../../protocol/types.ts'
import { pause } from '../../../storage/files/pause.ts'
import { create, LIMIT_MS, play, stateOf, write } from './stories.ts'

export interface Loss {
  readonly seed?: number
  /** With 'five', nodes 1 and 2 of five voters survive. With 'separate', three brokers survive two of three controllers. */
  readonly shape?: 'five' | 'separate'
  readonly isDynamic?: boolean
  /** Node 1 fails first. The others then accept two more records and a new topic. */
  readonly isBehind?: boolean
  /** Node 1 loses its power again so long after its first start. */
  readonly crashAfterMs?: number
  /** How the lost nodes return. 'apart': as a quorum of their own, until the network heals. 'rival' and 'ahead': the same,
   *  in the recovered quorum's epoch or in a later one. */
  readonly returns: 'empty' | 'old' | 'apart' | 'rival' | 'ahead'
}

export interface Outcome {
  /** Of the first record after the recovery, and of the first one after the return. */
  readonly offsets: readonly (number | null)[]
  readonly areReplicasEqual: boolean
  readonly minIsr: string | undefined
  /** The partitions of which some node has quarantined records. */
  readonly quarantined: readonly string[]
}

export function lostMajority(loss: Loss): Promise<Outcome> {
  const { layout, replicas, lostIds } = shapeOf(loss)
  const settings = { 'metadata.log.max.snapshot.interval.ms': 2000 }
  return play(
    { layout, settings, seed: loss.seed ?? 1 },
    async (world, courier) => {
      const { clock } = courier.room
      const survivor = world.node(1)
      const lost = lostIds.map(id => world.node(id))
      await fill(world, courier, loss, replicas)
      for (const node of [survivor, ...lost]) node.powerOff('drop')
      await recover(world, survivor, lostIds)
      if (loss.crashAfterMs !== undefined) {
        void survivor.start()
        await pause(clock, loss.crashAfterMs)
        survivor.crash()
      }
      // As a supervisor would. A node that runs when it learns of the recovery exits once.
      world.onEnded = node => {
        if (node !== survivor && node.failure?.message.includes('start this node again')) void node.start()
      }
      assert.equal(await survivor.start(), 'up', survivor.failure ?? undefined)
      await pause(clock, 3000)
      const offsets = [await write(courier, 'orders')]
      await bringBack(world, courier, lost, loss)
      await pause(clock, 25_000)
      for (const { failure } of world.nodes) assert.ifError(failure)
      offsets.push(await write(courier, 'orders'))
      await pause(clock, 1000)
      const { image } = survivor.services!.metadata
      const isInSync = image.topicsByName.get('orders')?.partitions[0]?.isr.length === 3
      const files = world.nodes.flatMap(each => each.disk.filesUnder(DATA_DIRECTORY))
      return {
        offsets,
        areReplicasEqual: isInSync && new Set(replicas.map(id => stateOf(world.node(id)))).size === 1,
        minIsr: image.configs(ResourceType.TOPIC, 'orders').get('min.insync.replicas'),
        quarantined: [...new Set(files.flatMap(file => /(\w+-0)\.\w+-stray/.exec(file)?.[1] ?? []))].sort()
      }
    },
    2 * LIMIT_MS
  )
}

function shapeOf({ shape }: Loss) {
  if (shape === undefined) return { layout: layoutOf({ brokers: 3 }), replicas: [1, 2, 3], lostIds: [2, 3] }
  const isFive = shape === 'five'
  const plain = layoutOf({ brokers: isFive ? 5 : 6 })
  const voters = isFive ? [1, 2, 3, 4, 5] : [1, 2, 3]
  const nodes = plain.nodes.map(each => ({
    ...each,
    isBroker: isFive || each.id > 3,
    isController: voters.includes(each.id),
    listsVoters: true
  }))
  const layout = { ...plain, nodes, firstVoters: voters, candidates: voters }
  return isFive ? { layout, replicas: [3, 2, 1], lostIds: [3, 4, 5] } : { layout, replicas: [4, 5, 6], lostIds: [2, 3] }
}

async function fill(world: SimulatedCluster, courier: Courier, loss: Loss, replicas: number[]): Promise<void> {
  await create(courier, 'orders', replicas, { 'min.insync.replicas': '2' })
  if (loss.isDynamic) {
    const featureUpdates = [{ feature: 'kraft.version', maxVersionLevel: 1, upgradeType: 1 }]
    await courier.ask(replicas[0]!, updateFeatures, 1, { featureUpdates, timeoutMs: 9000 }, LIMIT_MS)
  }
  for (let count = 0; count < 3; count++) await write(courier, 'orders')
  await pause(courier.room.clock, 500)
  assert.equal(world.node(1).services?.controller.metadataLog.kraftVersion, Number(loss.isDynamic ?? false))
  if (!loss.isBehind) return
  world.node(1).kill()
  await pause(courier.room.clock, 3000)
  await create(
    courier,
    'late',
    replicas.filter(id => id !== 1)
  )
  for (const topic of ['orders', 'orders', 'late']) await write(courier, topic)
  await pause(courier.room.clock, 3000)
}

/** Runs the command twice, with a power failure after each run. */
async function recover(world: SimulatedCluster, node: SimNode, lostNodes: readonly number[]): Promise<void> {
  const set = Object.entries(placeOf(world.layout, node.plan)).map(([key, value]) => `${key}=${value}`)
  const { process, clock, random } = world.client('operator')
  for (const isNeeded of [true, false]) {
    const options = { ...loadConfig({ set }), ...(await node.disk.attach(process)), clock, random, lostNodes }
    assert.equal((await recoverQuorum(options, async () => {})).isNeeded, isNeeded)
    node.disk.powerLost('drop')
  }
}

async function bringBack(
  world: SimulatedCluster,
  courier: Courier,
  lost: readonly SimNode[],
  { returns }: Loss
): Promise<void> {
  if (returns === 'empty' || returns === 'old') {
    for (const node of lost) {
      if (returns === 'empty') node.wipe()
      await node.start()
    }
    return
  }
  world.network.isolate(world.node(1).host)
  await Promise.all(lost.map(node => node.start()))
  if (returns !== 'apart') {
    // They hear of an epoch, as in a short contact with node 1, and elect a leader of the next one.
    const replicaEpoch = world.node(1).services!.controller.metadataLog.leaderEpoch + (returns === 'rival' ? -1 : 5)
    const ids = { replicaId: 1, replicaDirectoryId: ZERO_UUID, voterDirectoryId: ZERO_UUID }
    const partitions = [{ ...ids, partitionIndex: 0, replicaEpoch, lastOffset: 0, lastOffsetEpoch: 0, preVote: true }]
    const request = {
      clusterId: null,
      voterId: -1,
      committedMetadata: [],
      topics: [{ topicName: METADATA_TOPIC, partitions }]
    }
    await Promise.all(lost.map(node => node.services!.controller.metadataLog.answers.onVote(request)))
  }
  await pause(courier.room.clock, 12_000)
  world.network.healAll()
}
