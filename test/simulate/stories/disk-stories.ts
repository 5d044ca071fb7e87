// Scenes with whole brokers whose disks are full, or have lost files. Each returns what its client saw.
// disk-stories.test.ts plays them with the program as it is, and with the bug that each is meant to find.
import assert from 'node:assert/strict'
import { createOwnTopic, deliver } from '../../../clients/simulate/models/delivery.ts'
import type { Courier } from '../../../clients/simulate/world/courier.ts'
import { DATA_DIRECTORY, layoutOf } from '../../../clients/simulate/world/layout.ts'
import type { SimNode } from '../../../clients/simulate/world/node.ts'
import { deleteTopics } from '../../../protocol/messages/delete-topics.ts'
import { buildBatch } from '../../../protocol/records/builder.ts'
import { pause } from '../../../storage/files/pause.ts'
import { RESERVE_FILE } from '../../../storage/files/reserve-file.ts'
import { create, LIMIT_MS, partitionOf, play, write } from './stories.ts'

const onLinux = (brokers: number) => layoutOf({ brokers, system: 'linux' })

/** Returns the offset of the record, or null if it is refused for three seconds. */
function writeTo(courier: Courier, topic: string, partition: number, bytes: number): Promise<number | null> {
  const { clock } = courier.room
  const untilMs = clock.monotonicMs() + 3000
  const batch = buildBatch({
    records: [{ timestamp: Math.floor(clock.nowMs()), key: null, value: Buffer.alloc(bytes) }]
  })
  return deliver(courier, topic, batch, () => clock.monotonicMs() > untilMs, partition)
}

function remove(courier: Courier, topic: string, nodeId = 1): Promise<unknown> {
  return courier.ask(nodeId, deleteTopics, 5, { topicNames: [topic], timeoutMs: 9000 }, LIMIT_MS)
}

function recordsOf(node: SimNode, topic: string): number {
  const logs = [...(node.services?.catalog.all() ?? [])].filter(log => log.topicPartition.topic === topic)
  return logs.reduce((sum, log) => sum + log.logEndOffset, 0)
}

/** A broker has 60 partitions without a checkpoint when another program takes all free space. The broker is stopped or
 *  killed, and the other program takes what is free then. The broker is started, and a large topic is deleted. */
export function fullDiskAtStop(how: 'stop' | 'kill'): Promise<string[]> {
  // The deletion of a journal would free space at the start.
  const settings = { 'moldau.disk.reserve.bytes': 100_000, 'moldau.log.journal.bytes': 0 }
  return play({ layout: onLinux(1), settings }, async (world, courier) => {
    const node = world.node(1)
    await createOwnTopic(courier, 'orders', { 'index.interval.bytes': '1' }, 60)
    await create(courier, 'bulk')
    for (let count = 0; count < 4; count++) await writeTo(courier, 'bulk', 0, 900_000)
    await Promise.all(Array.from({ length: 60 }, (_, index) => writeTo(courier, 'orders', index, 10)))
    node.disk.fill(0)
    await pause(courier.room.clock, 1100)
    if (how === 'kill') node.kill()
    const seen = [`${how}: ${await node.stop()}`]
    node.disk.fill(0)
    seen.push(`start: ${await node.start()}`)
    if (node.status !== 'up') return seen
    seen.push(`records: ${recordsOf(node, 'orders')}`, `write: ${await writeTo(courier, 'orders', 0, 10)}`)
    await remove(courier, 'bulk')
    return [...seen, `write after the deletion: ${await writeTo(courier, 'orders', 0, 10)}`]
  })
}

/** A broker without a reserve file, like one of an earlier release, is stopped when its disk is below the reserve. The
 *  indexes of its partitions are not written yet, and are larger than the free space. */
export function stopAtReserve(): Promise<{ stop: string; start: string; records: number }> {
  return play({ layout: onLinux(1), settings: { 'moldau.disk.reserve.bytes': 16_000 } }, async (world, courier) => {
    const node = world.node(1)
    await createOwnTopic(courier, 'orders', { 'index.interval.bytes': '1' }, 20)
    for (let count = 0; count < 100; count++) {
      await Promise.all(Array.from({ length: 20 }, (_, index) => writeTo(courier, 'orders', index, 10)))
    }
    const { files, journal } = node.services?.catalog.ofMetadata.parts ?? assert.fail('no broker')
    // The journal would give its space back at the stop.
    await Promise.all([...(node.services?.catalog.all() ?? [])].map(log => log.flush()))
    await journal?.close(true)
    await files.unlink(`${DATA_DIRECTORY}/${RESERVE_FILE}`)
    node.disk.fill(12_000)
    const stop = await node.stop()
    return { stop, start: await node.start(), records: recordsOf(node, 'orders') }
  })
}

/** A node of a cluster is restarted on a full disk, and gets room later. Returns its state and the in-sync replicas. */
export function fullDiskInCluster(): Promise<string[]> {
  return play({ layout: onLinux(3), settings: { 'moldau.disk.reserve.bytes': 100_000 } }, async (world, courier) => {
    const node = world.node(2)
    const isr = () =>
      `in sync: ${world.node(1).services?.metadata.image.topicsByName.get('orders')?.partitions[0]?.isr.toSorted()}`
    await create(courier, 'orders', [2, 1, 3])
    await write(courier, 'orders')
    node.kill()
    node.disk.fill(0)
    const seen = [`start: ${await node.start()}`, `write: ${await write(courier, 'orders')}`]
    await pause(courier.room.clock, 5000)
    seen.push(isr())
    node.disk.makeRoom()
    await pause(courier.room.clock, 5000)
    return [...seen, isr()]
  })
}

/** A broker of a cluster loses power, and its journal is deleted. It has the only replica of one topic, and leads
 *  another one with three replicas. */
export function journalLostInCluster(): Promise<{ alone: string; copied: number; isUnclean: unknown }> {
  return play({ layout: onLinux(3) }, async (world, courier) => {
    const node = world.node(1)
    await create(courier, 'alone')
    await create(courier, 'copied', [1, 2, 3])
    for (let count = 0; count < 20; count++) for (const topic of ['alone', 'copied']) await write(courier, topic)
    node.crash('drop')
    node.disk.replaceAtStart(`${DATA_DIRECTORY}/unreplayed-journal`)
    assert.equal(await node.start(), 'up')
    await pause(courier.room.clock, 5000)
    const alone = partitionOf(node, 'alone')
    return {
      alone: alone ? `${alone.logEndOffset} records` : 'offline',
      copied: recordsOf(node, 'copied'),
      isUnclean: node.services?.catalog.mayLackRecords
    }
  })
}

/** A topic with one replica is deleted and created again. Its broker then loses the metadata log with its checkpoints,
 *  and fetches it in small pieces. So it learns of the first topic while it has the files of the second. Returns the
 *  number of records. */
export function metadataOlderThanLogs(): Promise<number> {
  return play({ layout: onLinux(3), settings: { 'controller.quorum.fetch.max.bytes': 1 } }, async (world, courier) => {
    const node = world.node(1)
    await create(courier, 'orders')
    await write(courier, 'orders')
    for (const name of ['a', 'b', 'c']) await create(courier, name)
    await remove(courier, 'orders')
    await create(courier, 'orders')
    for (let count = 0; count < 3; count++) await write(courier, 'orders')
    await node.stop()
    node.disk.replaceAtStart(`${DATA_DIRECTORY}/__cluster_metadata-0`)
    for (const name of ['moldau-synced-end-checkpoint', 'recovery-point-offset-checkpoint']) {
      node.disk.replaceAtStart(`${DATA_DIRECTORY}/${name}`)
    }
    assert.equal(await node.start(), 'up')
    return recordsOf(node, 'orders')
  })
}

/** A cluster on Linux has the topics `orders` and `Orders`, and broker 1 returns with an empty disk that ignores case.
 *  Then the topic whose replica it has opened is deleted. Returns its records of both topics, before and after. */
export function pairMeetsFoldedCase(): Promise<{ before: number[]; taken: number; after: number }> {
  return play({ layout: onLinux(3) }, async (world, courier) => {
    const node = world.node(1)
    const topics = ['orders', 'Orders']
    for (const [index, topic] of topics.entries()) {
      await create(courier, topic, [2, 1, 3])
      for (let count = 0; count <= index; count++) await write(courier, topic)
    }
    node.kill()
    node.disk.wipe('macos')
    assert.equal(await node.start(), 'up')
    await pause(courier.room.clock, 5000)
    const before = topics.map(topic => recordsOf(node, topic))
    const taken = world.heard.get('log-name-taken') ?? 0
    await remove(courier, 'orders')
    await pause(courier.room.clock, 5000)
    return { before, taken, after: recordsOf(node, 'Orders') }
  })
}
