// The parser and the printer that keep the digits of numbers, compared with those of JavaScript.
import * as fc from 'fast-check'
import { test } from 'tap'
import { parseJson, printJson, quoted } from '../../../protocol/schema-formats/base/json-tree.ts'

const CHARACTERS = ['a', ' ', '"', '\\', 'n', '\n', '\0', '\u001f', '\u007f', 'é', '\ud83d', '\ude00']
const TOKENS = ['"a"', '"', ':', ',', '[', ']', '{', '}', '-', '0', '12', '.', 'e', 'true', 'false', 'null', 'nul', ' ']
const textOf = (units: readonly string[]) => fc.string({ unit: fc.constantFrom(...units), maxLength: 6 })

function outcomeOf(read: () => unknown): string {
  try {
    return JSON.stringify(read())
  } catch {
    return 'refused'
  }
}

test('a string is printed as by JSON.stringify', async t => {
  const texts = await fc.sample(textOf(CHARACTERS), { numRuns: 2000 })
  t.strictSame(
    texts.filter(each => quoted(each) !== JSON.stringify(each)),
    []
  )
})

test('a text is read or refused as by JSON.parse', async t => {
  const strings = textOf(CHARACTERS).map(each => `"${each}"`)
  const texts = await fc.sample(fc.oneof(strings, textOf(TOKENS), fc.json({ maxDepth: 3 })), { numRuns: 6000 })
  const own = (text: string): string => outcomeOf(() => JSON.parse(printJson(parseJson(text))))
  t.strictSame(
    texts.filter(each => own(each) !== outcomeOf(() => JSON.parse(each))),
    []
  )
})
