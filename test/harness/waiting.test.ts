// A wait returns what it has waited for, pauses between its questions, and names what has not happened.
import { test } from 'tap'
import { eventually, until } from './waiting.ts'

test('a wait returns the first result that holds', async t => {
  const results = [undefined, 0, 'found', 'later']
  t.equal(await until(() => results.shift()), 'found')
})

test('a wait that reaches its limit has paused, and names the last result', async t => {
  let tries = 0
  const ask = () => ({ tries: ++tries })
  await t.rejects(
    eventually(ask, () => false, { what: 'the end', limitMs: 100 }),
    /for the end; .*\{ tries: \d+ \}/
  )
  t.ok(tries < 200, 'a slow machine only makes this number smaller')
})
