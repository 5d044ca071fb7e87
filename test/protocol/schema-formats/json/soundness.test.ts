// Whenever a pair of JSON Schemas is called compatible, the values that the writer's schema accepts pass the reader's.
// Plain ajv judges the values (see `withoutAjvBugs`), and our codec must agree with it. The generated schemas leave out
// the exceptions, where the verdict is Confluent's or an approximation:
// - a required property with a `default`, which a reader is expected to fill in;
// - a required name that neither side declares, beside `properties` that declare others;
// - `unevaluatedProperties` and `unevaluatedItems` beside branches that a value may or may not take;
// - objects in a `oneOf` that only their declared properties tell apart;
// - compatibilityPolicy=LENIENT.
// `format` is no exception, because it refuses no value.
import { Ajv2020 } from 'ajv/dist/2020.js'
import * as fc from 'fast-check'
import { test } from 'tap'
import { byForm } from '../../../form.ts'
import { DRAFT_2020, parsed, refusal } from './fixture.ts'

type Keywords = Record<string, unknown>

const SEED = Number(process.env.TEST_SEED ?? 1)
const SCHEMAS = Number(process.env.SCHEMAS ?? byForm({ short: 15, long: 100 }))
const VARIANTS = 6
const NAMES = ['a', 'b', 'ab']
const SCALARS = [null, true, 0, 1, 2, 3, 1.5, -1, '', 'a', 'b', 'ab', 'abc']
const TYPES = ['null', 'string', 'integer', 'number', 'array', 'object']

const small = fc.nat(3)
const name = fc.constantFrom(...NAMES)
const scalar = fc.constantFrom(...SCALARS)
const pattern = fc.constantFrom('^a', '^b', 'b$')

/** A few keywords that belong together. Only members may refer to the root, so that every check ends. */
function keywordsOf(depth: number): fc.Arbitrary<Keywords> {
  const one = (keyword: string, value: fc.Arbitrary<unknown>) => value.map(each => ({ [keyword]: each }))
  const bounds = 'minimum maximum exclusiveMinimum exclusiveMaximum minLength maxLength minItems maxItems maxProperties'
  const flat = [
    one('type', fc.constantFrom(...TYPES)),
    one('type', fc.subarray(TYPES, { minLength: 1, maxLength: 3 })),
    one('enum', fc.subarray(SCALARS, { minLength: 1, maxLength: 4 })),
    fc.tuple(fc.constantFrom(...bounds.split(' ')), small).map(([keyword, limit]) => ({ [keyword]: limit })),
    fc.oneof(one('multipleOf', fc.constantFrom(0.5, 1, 2)), one('pattern', pattern), one('uniqueItems', fc.boolean())),
    fc.oneof(one('required', fc.subarray(NAMES)), one('dependentRequired', fc.dictionary(name, fc.subarray(NAMES))))
  ]
  if (depth === 0) return fc.oneof(...flat)
  const inner = schemaOf(depth - 1)
  const member = fc.oneof({ arbitrary: inner, weight: 8 }, fc.constant({ $ref: '#' }))
  const list = fc.array(inner, { minLength: 1, maxLength: 3 })
  const optional = { requiredKeys: [] }
  return fc.oneof(
    ...flat,
    fc.record({ properties: fc.dictionary(name, member), additionalProperties: member }, optional),
    fc.record({ properties: fc.dictionary(name, member), patternProperties: fc.dictionary(pattern, member) }),
    fc.record({ prefixItems: list, items: member }, optional),
    fc.record({ contains: inner, minContains: small, maxContains: small }, { requiredKeys: ['contains'] }),
    ...['allOf', 'anyOf', 'oneOf'].map(keyword => one(keyword, list)),
    fc.oneof(one('not', inner), one('propertyNames', inner), one('dependentSchemas', fc.dictionary(name, inner))),
    fc
      .tuple(inner, inner, inner)
      .map(parts => Object.fromEntries(['if', 'then', 'else'].map((key, at) => [key, parts[at]])))
  )
}

function schemaOf(depth: number): fc.Arbitrary<Keywords | boolean> {
  const merged = fc.array(keywordsOf(depth), { minLength: 1, maxLength: 2 }).map(all => Object.assign({}, ...all))
  return fc.oneof({ arbitrary: merged, weight: 8 }, fc.boolean())
}

/** All subschemas that are objects. */
function subschemas(schema: unknown): Keywords[] {
  if (Array.isArray(schema)) return schema.flatMap(subschemas)
  if (typeof schema !== 'object' || schema === null) return []
  const named = ['properties', 'patternProperties', 'dependentSchemas']
  const inner = Object.entries(schema).flatMap(([keyword, value]) =>
    keyword === 'dependentRequired' ? [] : subschemas(named.includes(keyword) ? Object.values(value) : value)
  )
  return [schema as Keywords, ...inner]
}

/** With keywords removed or replaced in one place. */
function changed(schema: Keywords, [place, removed, added]: [number, number, Keywords]): Keywords {
  const copy = JSON.parse(JSON.stringify(schema))
  const all = subschemas(copy)
  const target = all[place % all.length]!
  const keyword = Object.keys(target)[removed]
  if (keyword !== undefined) delete target[keyword]
  if (keyword === undefined || place % 3 === 0) Object.assign(target, JSON.parse(JSON.stringify(added)))
  return copy
}

function withRequiredDeclared(schema: Keywords): Keywords {
  for (const { required = [], properties } of subschemas(schema))
    if (properties) for (const each of required as string[]) (properties as Keywords)[each] ??= true
  return schema
}

/** A copy with the same meaning that avoids two bugs of ajv. It skips `contains` and `uniqueItems` beside `prefixItems`
 *  for a short array. And for `contains`, it gives an empty array the verdict of the array that it has checked before. */
function withoutAjvBugs(schema: Keywords): Keywords {
  const copy = JSON.parse(JSON.stringify(schema))
  for (const each of subschemas(copy)) {
    const { prefixItems, items = true, contains, minContains, allOf = [] } = each
    const added: Keywords[] = []
    if (contains !== undefined && minContains !== 0) added.push({ minItems: 1 })
    if (prefixItems !== undefined) {
      added.push({ prefixItems, items })
      delete each.prefixItems
      delete each.items
    }
    if (added.length > 0) each.allOf = [...(allOf as unknown[]), ...added]
  }
  return copy
}

const { value } = fc.letrec(tie => ({
  value: fc.oneof(
    { maxDepth: 2 },
    scalar,
    fc.array(tie('value'), { maxLength: 3 }),
    fc.dictionary(fc.constantFrom(...NAMES, 'c'), tie('value'), { maxKeys: 3 })
  )
}))

test('values of the writer pass a reader that is called compatible', async t => {
  const values: unknown[] = JSON.parse(
    JSON.stringify([...SCALARS, ...(await fc.sample(value, { seed: SEED, numRuns: 400 }))])
  )
  const change = fc.tuple(fc.nat(1000), fc.nat(2), keywordsOf(1))
  const family = fc.tuple(
    fc.array(keywordsOf(2), { minLength: 1, maxLength: 3 }),
    fc.array(change, { minLength: VARIANTS, maxLength: VARIANTS })
  )
  const ajv = new Ajv2020({ strict: false, validateSchema: false, addUsedSchema: false, code: { optimize: false } })
  ajv.opts.unevaluated = false
  const faults: string[] = []
  const counts = { compatible: 0, refused: 0 }
  for (const [parts, changes] of await fc.sample(family, { seed: SEED, numRuns: SCHEMAS })) {
    const first: Keywords = Object.assign({}, ...parts)
    const members = [JSON.parse(JSON.stringify(first)), ...changes.map(each => changed(first, each))].map(each => {
      const validate = ajv.compile({ ...withoutAjvBugs(withRequiredDeclared(each)), $id: 'https://example.com/root' })
      return { schema: parsed({ $schema: DRAFT_2020, ...each }), passes: values.map(one => validate(one)) }
    })
    const { schema, passes } = members[0]!
    const misjudged = values.findIndex(
      (each, at) => passes[at] !== !refusal(() => schema.codec().encode(JSON.stringify(each)))
    )
    if (misjudged >= 0) faults.push(`the codec of ${schema.text} misjudges ${JSON.stringify(values[misjudged])}`)
    for (const writer of members) {
      for (const reader of members) {
        const copy = writer === reader ? parsed(writer.schema.text) : writer.schema
        const isCompatible = reader.schema.incompatibilities(copy, { newIs: 'reader', isLenient: false }).length === 0
        const lost = values.findIndex((_, at) => writer.passes[at] && !reader.passes[at])
        if (writer === reader && !isCompatible) faults.push(`${writer.schema.text} cannot read itself`)
        if (isCompatible && lost >= 0)
          faults.push(`${JSON.stringify(values[lost])} of ${writer.schema.text} fails ${reader.schema.text}`)
        if (writer.schema.text !== reader.schema.text) counts[isCompatible ? 'compatible' : 'refused']++
      }
    }
  }
  t.strictSame(faults.sort((a, b) => a.length - b.length).slice(0, 5), [], `seed ${SEED}`)
  t.ok(Math.min(counts.compatible, counts.refused) > 5 * SCHEMAS, JSON.stringify(counts))
})
