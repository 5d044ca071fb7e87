// The commands and the console on records that are only in the store: first while it is away, then when it is back.

import { mkdirSync, renameSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { test } from 'tap'
import { GroupMember } from '../../../../../clients/operations/requests/group-member.ts'
import { committedOffsets } from '../../../../../clients/operations/requests/groups.ts'
import { offsetsAt } from '../../../../../clients/operations/requests/topics.ts'
import { RecordWriter } from '../../../../../clients/operations/requests/writer.ts'
import { createEach } from '../../../../../clients/operations/topics.ts'
import { EARLIEST_LOCAL } from '../../../../../protocol/constants.ts'
import { createTopics } from '../../../../../protocol/messages/create-topics.ts'
import { run, start } from '../../../../clients/commands/command-process.ts'
import { startConsole } from '../../../../clients/console/console-process.ts'
import { longOnly } from '../../../../form.ts'
import { temporaryDirectory } from '../../../../harness/directories.ts'
import { eventually } from '../../../../harness/waiting.ts'
import { TIERED } from './fixture.ts'

const HOUR_MS = 3_600_000
const SETTINGS = [
  'remote.log.manager.task.interval.ms=20',
  'log.retention.check.interval.ms=20',
  'log.initial.task.delay.ms=0',
  'moldau.remote.backup.interval.ms=-1',
  'group.initial.rebalance.delay.ms=0',
  'offsets.topic.num.partitions=1'
]

test('consume, replay, group seek and the console read old records, and say when they cannot', longOnly, async t => {
  const folder = temporaryDirectory()
  const store = join(folder, 'store')
  mkdirSync(store)
  const broker = await startConsole(t, [`moldau.remote.store=${pathToFileURL(store)}`, ...SETTINGS])
  const { remote } = broker
  const configs = Object.entries(TIERED).map(([name, value]) => ({ name, value }))
  const topics = [{ name: 'old', numPartitions: 1, replicationFactor: 1, configs }]
  await remote.any(createTopics, { topics, timeoutMs: 60_000 })
  const writer = await RecordWriter.open(remote)
  const nowMs = Date.now()
  for (const hours of [9, 8, 7, 6, 5]) {
    await writer.write({ topic: 'old', key: null, value: Buffer.from(`${hours}h`), timestamp: nowMs - hours * HOUR_MS })
  }
  await writer.flush()
  const member = await GroupMember.open(remote, 'billing', ['old'])
  await member.join()
  member.position({ topic: 'old', partition: 0, offset: 2 })
  await member.commit()
  await member.leave()
  const localStart = () => offsetsAt(remote, [{ topic: 'old', partition: 0, timestamp: EARLIEST_LOCAL }])
  await eventually(localStart, ([found]) => found?.offset === 5)
  const page = async (query: string) => (await fetch(`${broker.address}/api/topics/old/records?${query}`)).text()

  renameSync(store, `${store}-away`)
  const consume = start(broker, ['consume', 'old', '--from', 'start', '--exit', '--format', '%v'])
  const seek = start(broker, ['group', 'seek', 'billing', '--by', '-90m'])
  t.teardown(() => Promise.all([consume.kill(), seek.kill()]))
  t.match(await page('limit=2'), /cannot read the records from its disk or object store/)
  await consume.logs(/still trying: topic old: the broker cannot read the records/)
  await seek.logs(/still trying: topic old/)

  renameSync(`${store}-away`, store)
  t.equal((await consume.ended).out, '9h\n8h\n7h\n6h\n5h\n')
  t.equal((await seek.ended).code, 0)
  t.strictSame(
    (await committedOffsets(remote, 'billing')).map(each => each.offset),
    [1]
  )
  const offsets = async (query: string) =>
    JSON.parse(await page(query)).records.map((each: { offset: number }) => each.offset)
  t.strictSame(await offsets('limit=2'), [4, 3])
  t.strictSame(await offsets('from=450m&limit=2'), [2, 3])
  t.equal((await run(broker, ['replay', 'old', '--from', '390m', '--into', 'again', '--create'])).code, 0)
  t.equal((await run(broker, ['consume', 'again', '--from', 'start', '--exit', '--format', '%v'])).out, '6h\n5h\n')

  await createEach(remote, [{ name: 'small', partitions: 1 }])
  await writer.write({ topic: 'small', key: null, value: null })
  await writer.flush()
  t.match(
    await (await fetch(`${broker.address}/api/overview`)).text(),
    /"topic":"old"[^}]*"storeBytes":[1-9].*"topic":"small"/,
    'the store counts for the largest topics'
  )
})
