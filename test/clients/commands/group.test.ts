// `moldau group` in a process of its own: lists groups with their lag, moves their offsets, and prints a message for
// wrong arguments.
import { type Test, test } from 'tap'
import { parseShift } from '../../../clients/operations/group-seek.ts'
import { parseTopicChoice } from '../../../clients/operations/partitions/choice.ts'
import { ageText } from '../../../clients/operations/quantities.ts'
import { GroupMember } from '../../../clients/operations/requests/group-member.ts'
import { committedOffsets } from '../../../clients/operations/requests/groups.ts'
import type { Remote } from '../../../clients/operations/requests/remote.ts'
import { RecordWriter } from '../../../clients/operations/requests/writer.ts'
import { deleteRecords } from '../../../protocol/messages/delete-records.ts'
import { shows } from '../../harness/shows.ts'
import { brokerWith, run } from './command-process.ts'

const HOUR_MS = 3_600_000
/** Without this setting, retention could delete the old records during the test. */
const settings = { 'log.retention.ms': -1, 'group.initial.rebalance.delay.ms': 0 }

/**
 * Writes ten records to each of two partitions. Their timestamps are one hour apart, and the last record has the
 * current time.
 */
async function fill(remote: Remote): Promise<void> {
  const writer = await RecordWriter.open(remote, { compression: 'none' })
  const firstMs = Date.now() - 10 * HOUR_MS
  for (let i = 0; i < 20; i++) {
    const timestamp = firstMs + (i >> 1) * HOUR_MS
    await writer.write({ topic: 'orders', partition: i % 2, key: null, value: Buffer.from(`${i}`), timestamp })
    // This call ends the batch. So each record gets a batch of its own, as with a slow producer.
    await writer.flush()
  }
}

/** Returns a member that has read this number of records in each partition. */
async function memberAt(remote: Remote, offset: number): Promise<GroupMember> {
  const member = await GroupMember.open(remote, 'billing', ['orders'])
  const { partitions } = await member.join()
  for (const each of partitions) member.position({ ...each, offset })
  await member.commit()
  return member
}

async function offsetsOf(remote: Remote): Promise<readonly number[]> {
  const committed = await committedOffsets(remote, 'billing')
  return [...committed].sort((a, b) => a.partition - b.partition).map(each => each.offset)
}

async function prepared(t: Test) {
  const { broker, remote } = await brokerWith(t, { orders: 2 }, { settings })
  const moldau = async (...args: string[]) => {
    const { code, out, err } = await run(broker, ['group', ...args])
    return { code, out: out.toString(), err }
  }
  return { remote, moldau }
}

test('deleted records are no lag', async t => {
  const { remote, moldau } = await prepared(t)
  await fill(remote)
  await (await memberAt(remote, 2)).leave()
  await remote.any(deleteRecords, {
    topics: [{ name: 'orders', partitions: [{ partitionIndex: 0, offset: 9 }] }],
    timeoutMs: 30_000
  })
  shows(t, JSON.parse((await moldau('list', '-o', 'json')).out), [{ lag: 9 }])
  shows(t, JSON.parse((await moldau('describe', 'billing', '-o', 'json')).out), [
    {
      partitions: [
        { committed: 2, lag: 1 },
        { committed: 2, lag: 8 }
      ]
    }
  ])
})

test('moldau group lists, describes and deletes groups', async t => {
  const { remote, moldau } = await prepared(t)
  shows(t, await moldau('list'), { code: 0, out: /^There are no groups yet/ })
  await fill(remote)
  const member = await memberAt(remote, 7)
  shows(t, JSON.parse((await moldau('list', '-o', 'json')).out), [
    { group: 'billing', state: 'Stable', type: 'classic', members: 1, lag: 6 }
  ])
  const { out } = await moldau('describe', 'billing')
  t.match(out, /^billing: Stable, 1 member, range\nTOPIC /)
  t.match(out, /orders +1 +7 +10 +3 +3h +moldau-/)
  const running = 'moldau: group billing has 1 member; stop it first, then delete the group\n'
  t.strictSame(await moldau('delete', 'billing'), { code: 1, out: '', err: running })
  await member.leave()
  shows(t, JSON.parse((await moldau('describe', 'billing', '-o', 'json')).out), [
    { state: 'Empty', members: [], partitions: [{ committed: 7, end: 10, lag: 3, memberId: null }, { partition: 1 }] }
  ])
  t.equal((await moldau('delete', 'billing')).out, 'deleted billing\n')
  shows(t, await moldau('delete', 'billing'), {
    code: 1,
    err: "moldau: there is no group 'billing'; start a consumer with this group id first\n"
  })
})

test('moldau group seek moves a stopped group to an offset or time, or by a record count or duration', async t => {
  const { remote, moldau } = await prepared(t)
  await fill(remote)
  await (await memberAt(remote, 10)).leave()
  const table = [
    'TOPIC   PARTITION  NOW  THEN  RECORDS',
    'orders          0   10     4  6 again',
    'orders          1   10     4  6 again\n'
  ].join('\n')
  t.strictSame(await moldau('seek', 'billing', '--to', '4', '--dry-run'), {
    code: 0,
    out: table,
    err: 'nothing was changed\n'
  })
  t.strictSame(await offsetsOf(remote), [10, 10])
  const done = 'moved billing in 2 partitions; its next members will start there\n'
  t.strictSame(await moldau('seek', 'billing', '--to', '4'), { code: 0, out: table + done, err: '' })
  const moves: readonly [args: readonly string[], offsets: readonly number[]][] = [
    [
      ['--to', '-3', '--topic', 'orders:1'],
      [4, 7]
    ],
    [
      ['--by', '+2'],
      [6, 9]
    ],
    [
      ['--by', '-2h'],
      [4, 7]
    ],
    [
      ['--by', '-100', '--topic', 'orders:0'],
      [0, 7]
    ],
    [
      ['--to', 'end'],
      [10, 10]
    ],
    // The group has read everything, so `-3h` means three hours before the newest record.
    [
      ['--by', '-3h'],
      [6, 6]
    ],
    [
      ['--to', new Date(Date.now() - 5.5 * HOUR_MS).toISOString()],
      [5, 5]
    ],
    [
      ['--to', 'start', '--topic', 'orders:0', '--topic', 'orders:1'],
      [0, 0]
    ]
  ]
  for (const [args, offsets] of moves) {
    t.equal((await moldau('seek', 'billing', ...args)).code, 0)
    t.strictSame(await offsetsOf(remote), offsets, args.join(' '))
  }
})

test('moldau group prints one line with the correct usage for invalid arguments', async t => {
  const { remote, moldau } = await prepared(t)
  await fill(remote)
  await (await memberAt(remote, 10)).leave()
  const refusals: readonly [args: readonly string[], code: number, err: string][] = [
    [['describe', 'biling'], 1, "there is no group 'biling'; did you mean 'billing'?"],
    [
      ['seek', 'biling', '--to', '4'],
      1,
      "there is no group 'biling'; did you mean 'billing'? (--create gives a new group its first position)"
    ],
    [['seek', 'billing', '--to', '4', '--topic', 'order'], 1, "there is no topic 'order'; did you mean 'orders'?"],
    [
      ['seek', 'billing', '--to', '4', '--topic', 'orders:2'],
      1,
      'topic orders has no partition 2; it has the partitions 0 to 1'
    ]
  ]
  for (const [args, code, err] of refusals)
    t.strictSame(await moldau(...args), { code, out: '', err: `moldau: ${err}\n` })
  shows(t, await moldau('seek', 'billing', '--to', '18.12.2026'), {
    code: 2,
    out: '',
    err: /--to: .* not a valid offset/
  })
  shows(t, await moldau('seek', 'billing'), { code: 2, err: /either --to PLACE or --by SHIFT/ })
  shows(t, await moldau('seek', 'billing', '--to', '4', '--by', '-4'), { code: 2 })
})

test('moldau group seek parses distances such as -2h and topics such as orders:1, and refuses invalid ones', t => {
  t.strictSame(parseShift('-100'), { kind: 'records', count: -100 })
  t.strictSame(parseShift('+1h30m'), { kind: 'time', ms: 5_400_000 })
  t.throws(() => parseShift('back'), { code: 'ERR_USAGE', message: /enter a number of records \(-100/ })
  t.strictSame(parseTopicChoice('orders'), { topic: 'orders', partitions: null })
  t.strictSame(parseTopicChoice('orders:0,2'), { topic: 'orders', partitions: [0, 2] })
  t.throws(() => parseTopicChoice('orders:x'), { code: 'ERR_USAGE' })
  t.strictSame([0, 59_400, 125_000, 3_600_000, 97 * HOUR_MS].map(ageText), ['0s', '59s', '2m5s', '1h', '4d1h'])
  t.end()
})
