// Which run gets the claim to an action.
import { test } from 'tap'
import { Claims } from '../../../broker/runtime/claims.ts'
import { CLAIM_MS } from '../../../protocol/constants.ts'

test('a claim excludes other runs until it ends or expires, and outdates earlier previews', async t => {
  const claims = new Claims()
  const gets = (runId: string, expected: string | null, nowMs: number, action = 'seek'): boolean => {
    claims.hold(action, runId, expected, nowMs)
    return claims.lastRun(action) === runId
  }
  t.ok(gets('a', '', 0))
  t.ok(gets('other', '', 0, 'replay'))
  t.notOk(gets('b', null, CLAIM_MS - 1))
  t.ok(gets('a', 'a', CLAIM_MS - 1), 'a renewal')
  t.notOk(gets('b', 'a', CLAIM_MS))
  t.notOk(gets('b', '', 2 * CLAIM_MS), 'a preview from before the run')
  t.ok(gets('b', 'a', 2 * CLAIM_MS), 'the first process has died')
  claims.end('seek', 'a', 2 * CLAIM_MS)
  t.notOk(gets('c', null, 2 * CLAIM_MS), 'only its holder ends a claim')
  claims.end('seek', 'b', 2 * CLAIM_MS)
  t.notOk(gets('b', 'b', 2 * CLAIM_MS), 'a renewal that arrives after the end')
  t.notOk(gets('a', 'a', 2 * CLAIM_MS), 'the first process was only suspended')
  t.notOk(gets('c', 'b', 2 * CLAIM_MS), 'a preview from during the run')
  t.ok(gets('c', claims.lastRun('seek'), 2 * CLAIM_MS))
})

test('the oldest actions are forgotten', async t => {
  const claims = new Claims()
  for (let action = 0; action <= 10_000; action++) claims.hold(`${action}`, 'a', null, 0)
  t.strictSame([claims.lastRun('0'), claims.lastRun('1')], ['', 'a'])
})
