// Compares the registry's Avro with Avro's Java library, which Confluent's registry calls: on generated pairs of schemas,
// both must refuse the same schemas, print the same text, and give the same verdicts in both directions.
import assert from 'node:assert/strict'
import { delimiter, resolve } from 'node:path'
import { avro } from '../../../protocol/schema-formats/avro/avro.ts'
import { type Schema, SchemaError } from '../../../protocol/schema-formats/base/format.ts'
import { classPathOf } from '../../../scripts/kafka/downloads.ts'
import { run, which } from '../../../scripts/kafka/process.ts'
import { missingTool, notBuilt } from '../../missing-tools.ts'
import { type Pair, pairOf } from '../../protocol/schema-formats/avro/generate.ts'
import type { Suite } from '../frame/suite.ts'

/** About one pair in six has an invalid schema. */
const PAIRS = 12_500
const VALID_PAIRS_MIN = 10_000
/** Java fails with this on a valid schema, if it tries a default on the record that it is just parsing. */
const FAULT_OF_JAVA = 'Schema fields not set yet'

interface Printed {
  readonly text?: string
  readonly resolved?: string
  readonly refusal?: string
}

/** The lists have the kinds of the incompatibilities, and are absent if a schema is refused. */
interface Answer {
  readonly older: Printed
  readonly newer: Printed
  readonly backward?: readonly string[]
  readonly forward?: readonly string[]
}

export const avroJava: Suite = {
  name: 'avro-java',
  settings: {},
  async run(_, checks) {
    if (which('java') === undefined) return checks.skip('all', missingTool('java'))
    const jars = classPathOf('avro')
    if (jars === undefined) return checks.skip('all', notBuilt('avro'))
    const pairs = Array.from({ length: PAIRS }, (_, seed) => pairOf(seed))
    const cases = (await javaAnswers(pairs, jars))
      .map((java, seed) => ({ seed, java, pair: pairs[seed] as Pair, ours: ourAnswer(pairs[seed] as Pair) }))
      .filter(({ java }) => ![java.older, java.newer].some(each => each.refusal?.includes(FAULT_OF_JAVA)))
    const compare = (name: string, view: (answer: Answer) => unknown): Promise<boolean> =>
      checks.check(name, async () => {
        for (const { seed, pair, ours, java } of cases) {
          if (JSON.stringify(view(ours)) !== JSON.stringify(view(java)))
            assert.fail(JSON.stringify({ seed, ours: view(ours), java: view(java), pair }, null, 1))
        }
      })
    await compare(`the same schemas of ${cases.length} pairs are refused`, ({ older, newer }) =>
      [older, newer].map(each => each.refusal !== undefined)
    )
    await compare('the printed and the resolved text are the same', ({ older, newer }) =>
      [older, newer].map(each => [each.text, each.resolved])
    )
    const verdicts = cases.flatMap(({ java }) => (java.backward && java.forward ? [java.backward, java.forward] : []))
    const compatible = verdicts.filter(each => each.length === 0).length
    await compare(
      `the verdicts on ${verdicts.length / 2} pairs are the same in both directions (${compatible} of ${verdicts.length} compatible)`,
      ({ backward, forward }) => [backward?.length === 0, forward?.length === 0]
    )
    await checks.check(
      `at least ${VALID_PAIRS_MIN} pairs are valid, and have every kind of incompatibility`,
      async () => {
        assert.ok(verdicts.length / 2 >= VALID_PAIRS_MIN)
        assert.equal(new Set(verdicts.flat()).size, 7)
      }
    )
  }
}

function ourAnswer({ imports, ...texts }: Pair): Answer {
  const [older, newer] = [texts.older, texts.newer].map(text => {
    try {
      return avro.parse({ text, imports }, true)
    } catch (error) {
      if (error instanceof SchemaError) return error.message
      throw error
    }
  }) as [Schema | string, Schema | string]
  const printed = (schema: Schema | string): Printed =>
    typeof schema === 'string'
      ? { refusal: schema }
      : { text: schema.text, resolved: schema.formatted('resolved') ?? '' }
  const both = { older: printed(older), newer: printed(newer) }
  if (typeof older === 'string' || typeof newer === 'string') return both
  const backward = newer.incompatibilities(older, { newIs: 'reader', isLenient: false }).map(each => each.kind)
  const forward = older.incompatibilities(newer, { newIs: 'writer', isLenient: false }).map(each => each.kind)
  return { ...both, backward, forward }
}

async function javaAnswers(pairs: readonly Pair[], jars: readonly string[]): Promise<Answer[]> {
  const flags = ['-Xmx512m', '-XX:TieredStopAtLevel=1', '-cp', jars.join(delimiter)]
  const { code, stdout, stderr } = await run('java', [...flags, resolve('test/interop/programs/AvroVerdicts.java')], {
    input: pairs.map(each => `${JSON.stringify(each)}\n`).join(''),
    limitMs: 300_000
  })
  assert.equal(code, 0, stderr)
  return stdout
    .trimEnd()
    .split('\n')
    .map(line => JSON.parse(line) as Answer)
}
