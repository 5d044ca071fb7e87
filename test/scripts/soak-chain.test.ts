// The soak test copies records from topic to topic in transactions (the exactly-once chain). These tests give its
// checker each kind of error that it has to find.
import { test } from 'tap'
import { checkChain, type Output } from '../../scripts/soak/chain-check.ts'
import { shows } from '../harness/shows.ts'

const SOUND: Output = { topic: 'out', partition: 2, inputs: 4, values: [0, 1, 2, 3], position: 9, highWatermark: 9 }

test('the exactly-once checker accepts an output that has each input record once', async t => {
  t.strictSame(checkChain([SOUND, SOUND], []), {
    line: '8 records in the outputs: 0 lost, 0 doubled, 0 stuck, 0 reordered, 0 aborted but delivered',
    wrong: []
  })
})

test('the exactly-once checker counts each kind of error, and reports where it first occurred', async t => {
  const cases: [Partial<Output>, string, string][] = [
    [{ values: [0, 2] }, '2 lost', 'lost: out-2, first at input 1 of 4'],
    [{ values: [] }, '4 lost', 'lost: out-2, first at input 0 of 4'],
    [{ values: [0, 1, 2, 1, 2, 3] }, '2 doubled', 'doubled: out-2, first at input 1'],
    [{ values: [0, 2, 1, 3] }, '1 reordered', 'reordered: out-2, first at input 1'],
    [{ values: [0, Number.NaN, 1, 2, 3] }, '1 aborted', 'aborted but delivered: out-2, first at record 1'],
    [{ position: 7 }, '1 stuck', 'stuck: out-2, first at offset 7, below the high watermark 9']
  ]
  for (const [change, count, message] of cases) {
    const { line, wrong } = checkChain([SOUND, { ...SOUND, ...change }], [])
    t.match(line, count)
    t.strictSame(wrong, [message])
  }
  shows(t, checkChain([SOUND], ['a is PrepareCommit']), { line: /, 1 stuck,/, wrong: ['stuck: a is PrepareCommit'] })
})
