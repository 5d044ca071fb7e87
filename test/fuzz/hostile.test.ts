// Feeds mutated bytes to every decoder. The number of inputs is fixed. `node test/fuzz/main.ts` runs longer and
// with other seeds.

import { test } from 'tap'
import { MoldauError } from '../../protocol/failure.ts'
import { seededRandom } from '../harness/random.ts'
import { mutate } from './mutate.ts'
import { type Target, targets, wrongWith } from './targets.ts'

const MUTANTS = 12

test('every decoder returns a value or throws a MoldauError for mutated bytes', async t => {
  const all = targets()
  const wrong: string[] = []
  let count = 0
  for (const [index, target] of all.entries()) {
    const random = seededRandom(index + 1).fraction
    for (const sample of target.samples) {
      for (let i = 0; i < MUTANTS; i++) {
        const bytes = mutate(sample, random)
        const problem = wrongWith(target, bytes)
        if (problem !== '') wrong.push(`${target.name}: ${problem} on ${bytes.toString('hex').slice(0, 400)}`)
        count++
      }
    }
  }
  t.strictSame(wrong.slice(0, 5), [])
  t.ok(all.length > 600 && count > 20_000, `${count} mutants of ${all.length} targets`)
})

test('the fuzz check reports each kind of decoder defect', async t => {
  const of = (decode: Target['decode']): Target => ({ name: 'planted', samples: [], decode })
  const bytes = Buffer.alloc(10)
  t.equal(
    wrongWith(
      of(() => ({ a: [1, 2] })),
      bytes
    ),
    ''
  )
  t.match(
    wrongWith(
      of(() => ({ a: new Array(11) })),
      bytes
    ),
    /11 elements/
  )
  t.match(
    wrongWith(
      of(() => (undefined as unknown as Buffer).length),
      bytes
    ),
    /TypeError/
  )
  t.equal(
    wrongWith(
      of(() => {
        throw new MoldauError('ERR_MALFORMED', 'no')
      }),
      bytes
    ),
    ''
  )
})
