// Plays the scenes of stories.ts with the program as it is, and again with the bug that each is meant to find.
import { type Test, test } from 'tap'
import { longOnly } from '../../form.ts'
import { one, type Plant } from '../plants/planted.ts'
import * as stories from './stories.ts'
import { storiesWithBug } from './stories-with-bug.ts'

const withBug = (t: Test, changes: Plant['changes']) => storiesWithBug<typeof stories>(t, 'stories', changes)

const SAME_DIRECTORIES = '(the file system of broker 1 ignores case, so both would have the same directories)'
const ON_MACOS = [
  'orders NONE',
  `Orders INVALID_TOPIC_EXCEPTION: Topic 'Orders' collides with existing topic: orders ${SAME_DIRECTORIES}`,
  "__Consumer_Offsets INVALID_TOPIC_EXCEPTION: Topic '__Consumer_Offsets' collides with existing topic: " +
    `__consumer_offsets ${SAME_DIRECTORIES}`,
  'con NONE',
  'dot. NONE',
  'NUL.x NONE'
]

test('a topic is refused exactly if the file system of a broker cannot store it', async t => {
  const answers = ON_MACOS.map(each => each.replace(/ .*/, ' NONE'))
  t.strictSame(await stories.topicNames('linux'), { answers, damaged: [] })
  t.strictSame(await stories.topicNames('macos'), { answers: ON_MACOS, damaged: [] })
  const reserved =
    "NUL.x INVALID_TOPIC_EXCEPTION: Topic name is invalid: 'NUL.x' cannot be stored by broker 1, " +
    "because Windows reserves names that begin with 'NUL.' for a device"
  t.strictSame(await stories.topicNames('windows'), { answers: ON_MACOS.with(-1, reserved), damaged: [] })
  const planted = await withBug(t, one('storage/files/name-rules.ts', 'NameRule.IGNORES_CASE', '0'))
  t.match((await planted.topicNames('macos')).damaged.join(), /^orders/i)
})

test('on Windows a topic is deleted while its files are open', longOnly, async t => {
  t.equal(await stories.deletionUnderLoad('windows'), 0)
  t.equal(await stories.deletionUnderLoad('macos'), 0)
  t.equal(await stories.deletionUnderLoad('windows', { isKept: true }), 0)
  const planted = await withBug(
    t,
    one('clients/simulate/world/disk.ts', 'new WindowsFiles(files, process.clock)', 'files')
  )
  t.equal(await planted.deletionUnderLoad('windows').catch(() => 'the broker has failed'), 'the broker has failed')
})

test('a replaced transaction coordinator does not approve a late write', async t => {
  t.strictSame(await stories.lateWrite(), { error: 'NOT_ENOUGH_REPLICAS', isStable: true })
  const planted = await withBug(t, one('broker/transactions/writes/verification.ts', 'if (markedBy >', 'if (false &&'))
  t.strictSame(await planted.lateWrite(), { error: 'NONE', isStable: false })
})

test('after a restart or a failover, pending dead letters are written without a fetch', longOnly, async t => {
  t.equal(await stories.deadLetterWithoutWorkers(1), 1)
  t.equal(await stories.deadLetterWithoutWorkers(3), 1)
  const planted = await withBug(t, one('broker/features/shares/preloader.ts', 'void this.#search()', '{}'))
  t.equal(await planted.deadLetterWithoutWorkers(1), 0)
})

test('a node without a majority logs the loss of its leader once, and its return', async t => {
  t.strictSame(await stories.logWithoutMajority(), ['metadata-quorum-without-leader', 'metadata-quorum-follower'])
})
