// The options, the help and the rounds that all benchmarks share.
import { test } from 'tap'
import { inRounds } from '../../scripts/bench/command.ts'
import { count, flag, helpOf, number, parse, SET } from '../../scripts/bench/options.ts'
import { ROWS, rowsOf } from '../../scripts/bench/rows/index.ts'

const OPTIONS = { rounds: count('rounds', 3), warm: number('warm-up'), quick: flag('less data'), set: SET }

test('an option has its last value, or the default that the help shows', async t => {
  t.strictSame(parse([], OPTIONS, false).values, { rounds: 3, warm: undefined, quick: false, set: [] })
  const args = '--rounds 1 --rounds 2 --warm 0 --quick --set a=1 --set b=2'.split(' ')
  t.strictSame(parse(args, OPTIONS, false).values, { rounds: 2, warm: 0, quick: true, set: ['a=1', 'b=2'] })
  t.match(helpOf(OPTIONS), /--rounds N +rounds \(3\)\n +--warm N +warm-up\n/)
})

test('rows are selected by name, alias or group, and keep their order', async t => {
  const names = rowsOf(ROWS, 'start,tail,fetch-tail').map(each => each.name)
  t.strictSame(names, ['fetch-1m', 'fan-out', 'one-busy', 'start'])
})

test('each round reverses the order of the candidates', async t => {
  t.equal([...inRounds(3, ['A', 'B'], String)].flat().join(''), 'A1B1B2A2A3B3')
})
