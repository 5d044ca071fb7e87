// The console keeps separate state for each combination of user and client address, and limits the number of these
// states.
import { test } from 'tap'
import { ADDRESSES_OF_USER_MAX, CALLERS_MAX, Callers } from '../../../clients/console/api/callers.ts'

class State {
  isBusy = false
  isClosed = false

  close(): void {
    this.isClosed = true
  }
}

test('the console keeps separate state per user and address, and evicts only state that is not in use', async t => {
  const callers = new Callers(() => new State())
  const stateOf = (principal: string, clientHost = 'a') => callers.use({ principal, clientHost }, async state => state)
  const alice = await stateOf('alice')
  t.equal(await stateOf('alice'), alice)
  t.not(await stateOf('alice', 'b'), alice)
  t.not(await stateOf('bob'), alice)
  for (let i = 0; i < CALLERS_MAX; i++) await stateOf('bob', `host-${i}`)
  t.equal(callers.states.length, 2 + ADDRESSES_OF_USER_MAX)
  t.notOk(alice.isClosed, 'a user with many addresses does not replace other users')

  for (let i = 1; i < CALLERS_MAX; i++)
    void callers.use({ principal: `user-${i}`, clientHost: 'a' }, () => new Promise(() => {}))
  t.ok(alice.isClosed)
  const replaying = await stateOf('carol')
  replaying.isBusy = true
  callers.closeUnusedSince(Infinity)
  await t.rejects(stateOf('dave'), /too many users/)
  replaying.isBusy = false
  callers.closeUnusedSince(Infinity)
  t.strictSame([replaying.isClosed, callers.states.length], [true, CALLERS_MAX - 1])
})
