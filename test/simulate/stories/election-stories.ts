// Scenes in which a replica loses records to an election. election-stories.test.ts plays them.

import { DATA_DIRECTORY } from '../../../clients/simulate/world/layout.ts'
import type { SimNode } from '../../../clients/simulate/world/node.ts'
import { produce } from '../../../protocol/messages/produce.ts'
import { buildBatch } from '../../../protocol/records/builder.ts'
import { pause } from '../../../storage/files/pause.ts'
import { create, play, write } from './stories.ts'

const UNCLEAN = { 'unclean.leader.election.enable': 'true', 'min.insync.replicas': '1' }

const cutFiles = (node: SimNode): string[] =>
  node.disk
    .filesUnder(DATA_DIRECTORY)
    .filter(each => each.includes('-stray/'))
    .map(each => each.split('/').slice(-2).join('/'))

/** The follower stops, the leader's disk is replaced, and the empty node is back first. Returns the follower's log end offset. */
export function emptyDiskReturnsFirst(): Promise<number | undefined> {
  return play({ brokers: 5 }, async (world, courier) => {
    const { clock } = courier.room
    const [leader, follower] = world.nodes as [SimNode, SimNode]
    await create(courier, 'orders', [1, 2], UNCLEAN)
    for (let count = 0; count < 3; count++) await write(courier, 'orders')
    await follower.stop()
    leader.kill()
    leader.wipe()
    await leader.start()
    await pause(clock, 1000)
    await follower.start()
    await pause(clock, 8000)
    return follower.services?.catalog.online[0]?.get({ topic: 'orders', partition: 0 })?.logEndOffset
  })
}

/** The leader alone commits two records, and is killed before it has stored its high watermark. The follower is elected
 *  without them. Returns the files that the former leader quarantines, after it has missed the election. */
export function committedRecordsAreTruncated(): Promise<string[]> {
  const settings = { 'replica.high.watermark.checkpoint.interval.ms': 600_000 }
  return play({ brokers: 5, settings }, async (world, courier) => {
    const [leader, follower] = world.nodes as [SimNode, SimNode]
    await create(courier, 'orders', [1, 2], UNCLEAN)
    await write(courier, 'orders')
    await follower.stop()
    for (let count = 0; count < 2; count++) await write(courier, 'orders')
    leader.kill()
    await follower.start()
    await write(courier, 'orders')
    await leader.start()
    await pause(courier.room.clock, 2000)
    return cutFiles(leader)
  })
}

/** The leader is killed with a record that no follower has. Returns what it logs about cuts, and quarantines. */
export function uncommittedRecordIsTruncated(): Promise<string[]> {
  return play({ brokers: 3 }, async (world, courier) => {
    const { clock } = courier.room
    const [leader, ...followers] = world.nodes as [SimNode, SimNode, SimNode]
    await create(courier, 'orders', [1, 2, 3], UNCLEAN)
    await write(courier, 'orders')
    for (const { host } of followers) world.network.cut(leader.host, host)
    const records = buildBatch({ records: [{ key: null, value: null, timestamp: clock.nowMs() }] })
    const topicData = [{ name: 'orders', partitionData: [{ index: 0, records }] }]
    await courier.ask(1, produce, 9, { acks: 1, timeoutMs: 1000, topicData }, 1000)
    await pause(clock, 100)
    leader.kill()
    for (const { host } of followers) world.network.reset(leader.host, host)
    world.network.healAll()
    await write(courier, 'orders')
    await leader.start()
    await pause(clock, 2000)
    const cuts = world.lines.filter(({ msg, fields }) => msg.includes('cut') && fields.topic === 'orders')
    return [...cuts.map(each => each.msg), ...cutFiles(leader)]
  })
}
