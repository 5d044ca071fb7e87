// Runs the scenarios of recovery-stories.ts with the program as it is, and with planted bugs.
import { test } from 'tap'
import { longOnly } from '../../form.ts'
import { one } from '../plants/planted.ts'
import * as stories from './recovery-stories.ts'
import { storiesWithBug } from './stories-with-bug.ts'

const NOTHING_LOST = { offsets: [3, 4], areReplicasEqual: true, minIsr: '2', quarantined: [] }
const LATER_RECORDS_KEPT = { ...NOTHING_LOST, quarantined: ['late-0', 'orders-0'] }

test('a recovered node serves alone, and empty nodes join it one by one', async t => {
  t.strictSame(await stories.lostMajority({ returns: 'empty' }), NOTHING_LOST)
  t.strictSame(await stories.lostMajority({ returns: 'empty', isDynamic: true, crashAfterMs: 20 }), NOTHING_LOST)
})

test('old nodes with longer logs join the recovered cluster, and quarantine their later records', async t => {
  for (const returns of ['old', 'apart', 'rival', 'ahead'] as const)
    for (const isDynamic of [false, true])
      t.strictSame(
        await stories.lostMajority({ returns, isDynamic, isBehind: true }),
        LATER_RECORDS_KEPT,
        `${returns}, dynamic: ${isDynamic}`
      )
})

test('other survivors keep the records that the recovered node has missed', async t => {
  for (const shape of ['five', 'separate'] as const)
    t.strictSame(
      await stories.lostMajority({ shape, returns: 'empty', isBehind: true }),
      { ...NOTHING_LOST, offsets: [5, 6], quarantined: ['late-0'] },
      shape
    )
})

test('the scenarios find planted bugs', longOnly, async t => {
  const plants = [
    ['apart', one('broker/quorum/metadata-log.ts', 'this.#leaveFormerQuorum()', 'void 0')],
    ['rival', one('broker/quorum/answers.ts', 'isRival &&', 'false &&')],
    ['ahead', one('broker/quorum/follower.ts', 'this.#o.recoveryOffset()', '0')]
  ] as const
  for (const [returns, changes] of plants) {
    const planted = await storiesWithBug<typeof stories>(t, 'recovery-stories', changes)
    t.strictNotSame(await planted.lostMajority({ returns, isBehind: true }).catch(String), LATER_RECORDS_KEPT, returns)
  }
})
