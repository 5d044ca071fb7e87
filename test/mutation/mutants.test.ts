// Which small bugs are planted in a source file, and how a seed chooses among them.
import { test } from 'tap'
import { choose, mutantsOf, mutated } from './mutants.ts'

const bugsIn = (text: string): string[] => mutantsOf('a.ts', text).map(mutant => mutated(text, mutant))

test('a comparison, a logical operator and an offset by one are changed, one at a time', async t => {
  t.strictSame(bugsIn('return a < b - 1 && c === 10'), [
    'return a <= b - 1 && c === 10',
    'return a < b - 0 && c === 10',
    'return a < b - 1 || c === 10',
    'return a < b - 1 && c !== 10'
  ])
})

test('a call or an assignment is dropped, but no declaration and no part of a statement', async t => {
  t.strictSame(bugsIn('if (a)\n  b.c(d)'), ['if (a)\n  ;'])
  t.strictSame(bugsIn('if (a(b)) c(d)\nelse return'), ['if (a(b)) ;\nelse return', 'if (a(b)) c(d)\nelse ;'])
  t.strictSame(bugsIn("const a = 'b'\nthis.#a += b"), ["const a = 'b'\n;"])
  t.strictSame(bugsIn('const a = b\n#c = 0\nconst d = e =>\n  f(e)'), [])
  t.strictSame(bugsIn('a = {\n  b:\n    c(d)\n}\ne(f)\n  .g()\nh(\n  i(j)\n)'), [])
})

test('comments, strings and assertions stay as they are', async t => {
  t.strictSame(bugsIn("// a < b\n/** a < b\n * c && d */\nconst a = 'b < c'\nassert(a < b)"), [])
})

test('a seed chooses the same bugs after other lines have moved, and another seed chooses others', async t => {
  const text = 'a.b = c < d\n'.repeat(50)
  const idsOf = (source: string, seed: number) => choose(mutantsOf('a.ts', source), seed, 5).map(({ id }) => id)
  t.equal(new Set(idsOf(text, 1)).size, 5)
  t.strictSame(idsOf(`// moved\n${text}`, 1), idsOf(text, 1))
  t.strictNotSame(idsOf(text, 2), idsOf(text, 1))
})
