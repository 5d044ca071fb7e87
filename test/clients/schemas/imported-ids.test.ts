// `moldau produce` refuses bytes whose schema id means another schema in the target.
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { type Test, test } from 'tap'
import type { StartBrokerOptions } from '../../../clients/index.ts'
import { RecordWriter } from '../../../clients/operations/requests/writer.ts'
import { ID_HEADERS, withId } from '../../../protocol/schema-formats/base/wire.ts'
import { temporaryDirectory } from '../../harness/directories.ts'
import { shows } from '../../harness/shows.ts'
import { run } from '../commands/command-process.ts'
import { ADMIN, allow, startSecured } from '../console/secured-console.ts'
import { avro, record, startRegistry } from './samples.ts'

const PAYMENT = avro(record('Payment', { account: 'long', cents: 'long' }))
const SWAPPED = avro(record('Payment', { cents: 'long', account: 'long' }))
/** The account 4711 and 25 cents. With its prefix, it has the size of a 64-bit integer. */
const PAYLOAD = Buffer.of(206, 73, 50)
const PLAIN = '{"value":"first"}\n'

const base64 = (bytes: Buffer) => ({ base64: bytes.toString('base64') })
const refused = (why: string) => ({ code: 1, err: new RegExp(`schema id 1, ${why}.*--into-profile.*; 0 records ack`) })
const WRITTEN = { code: 0, err: /^\d records? acknowledged\n$/ }
const UNKNOWN = { code: 0, err: /^moldau: .*schema id 1.*\n\d records? acknowledged\n$/ }

/** As the release 0.7.0 writes it. */
const withoutFingerprint = (line: string): string => line.replace(/,"fingerprint":"\w+","cluster":"[^"]+"/, '')
const withoutLabel = (line: string): string => line.replace(/,"(key|value)Schema":\{.*?\}/, '')

async function cluster(t: Test, schemas: Record<string, typeof PAYMENT>, options?: StartBrokerOptions) {
  const { broker, remote, client } = await startRegistry(t, { payments: 1, copy: 1 }, options)
  for (const [subject, schema] of Object.entries(schemas)) await client.register(subject, schema)
  return {
    remote,
    client,
    exported: async (...flags: string[]) =>
      (await run(broker, ['consume', 'payments', '--exit', '-o', 'json', ...flags])).out,
    produce: (input: string | Buffer, flags = 'payments --json') => run(broker, ['produce', ...flags.split(' ')], input)
  }
}

async function sourceWith(t: Test, side: 'key' | 'value', isInHeader = false) {
  const source = await cluster(t, { [`payments-${side}`]: PAYMENT })
  const writer = await RecordWriter.open(source.remote)
  const headers = isInHeader ? [{ key: ID_HEADERS[side], value: withId(1, Buffer.alloc(0)) }] : []
  await writer.write({
    topic: 'payments',
    key: null,
    value: null,
    headers,
    [side]: isInHeader ? PAYLOAD : withId(1, PAYLOAD)
  })
  await writer.flush()
  return source
}

test('an export is imported only where its id has the same schema', async t => {
  for (const [side, isInHeader] of [
    ['value', false],
    ['key', false],
    ['value', true]
  ] as const) {
    const source = await sourceWith(t, side, isInHeader)
    const line = await source.exported()
    // Files keep this value, so it must never change.
    t.match(line, /"fingerprint":"655fb5f06425f2ec"/)
    const swapped = await cluster(t, { [`payments-${side}`]: SWAPPED })
    shows(t, await swapped.produce(PLAIN + line), refused('which means another schema'))
    shows(t, await source.produce(line, 'copy --json'), WRITTEN)
  }
})

test('each remedy works, and an absent schema is refused', async t => {
  const source = await sourceWith(t, 'value')
  const line = await source.exported()
  const target = await cluster(t, {})
  shows(t, await target.produce(`[${line}]`), refused('which the registry does not have'))
  shows(t, await target.produce(line, 'copy --json --keep-schema-ids'), WRITTEN)
  await target.client.register('any-name', PAYMENT)
  shows(t, await target.produce(line), WRITTEN)
  const swapped = await cluster(t, { 'payments-value': SWAPPED })
  shows(t, await swapped.produce(await source.exported('--decode'), 'payments --json --schema'), WRITTEN)
  t.strictSame(JSON.parse(await swapped.exported('--decode')).decodedValue, { cents: 25, account: 4711 })
  const without = await cluster(t, {}, { settings: { 'moldau.schema.registry': 'off' } })
  shows(t, await without.produce(line), refused('and the cluster has no registry'))
})

test('the fingerprint covers the contents of references', async t => {
  const withAmount = async (fields: string) => {
    const made = await cluster(t, {})
    const schemaType = 'PROTOBUF'
    await made.client.register('amount.proto', {
      schemaType,
      schema: `syntax = "proto3"; message Amount { ${fields} }`,
      references: []
    })
    await made.client.register('payments-value', {
      schemaType,
      schema: 'syntax = "proto3"; import "amount.proto"; message Payment { Amount amount = 1; }',
      references: [{ name: 'amount.proto', subject: 'amount.proto', version: 1 }]
    })
    return made
  }
  const source = await withAmount('int32 euros = 1;')
  await source.produce('{"amount":{"euros":5}}', 'payments --schema')
  const target = await withAmount('int32 cents = 1;')
  shows(t, await target.produce(await source.exported()), { code: 1, err: /schema id 2, which means another schema/ })
})

test('bytes without a fingerprint are refused with evidence', async t => {
  const source = await sourceWith(t, 'value')
  const bare = withoutLabel(await source.exported())
  const decoded = withoutFingerprint(await source.exported('--decode'))
  shows(t, await source.produce(bare + bare, 'copy --json'), UNKNOWN)
  shows(t, await source.produce(decoded, 'copy --json'), WRITTEN)
  const other = await cluster(t, { 'refunds-value': SWAPPED })
  shows(t, await other.produce(bare), refused('which means another schema here .refunds-value'))
  shows(t, await source.produce(withId(1, PAYLOAD), 'copy'), WRITTEN, 'plain bytes for a topic without a subject')
  await other.client.register('copy-value', PAYMENT)
  shows(t, await other.produce(withId(1, PAYLOAD), 'copy'), refused('which means another schema'))
  const swapped = await cluster(t, { 'payments-value': SWAPPED })
  shows(t, await swapped.produce(decoded), refused('which means another schema'))
  const lineOf = (side: string, bytes: Buffer) => JSON.stringify({ value: 'x', [side]: base64(bytes) })
  shows(t, await swapped.produce(lineOf('value', withId(1, Buffer.of(2)))), refused('but does not fit'))
  shows(t, await swapped.produce(lineOf('value', withId(9, PAYLOAD))), {
    code: 1,
    err: /id 9, which the registry does not/
  })
  for (const integer of [withId(1, PAYLOAD), withId(9, PAYLOAD)]) {
    shows(t, await other.produce(lineOf('key', integer)), WRITTEN, 'a 64-bit integer as the key')
  }
  await other.client.register('payments-key', PAYMENT)
  shows(t, await other.produce(lineOf('key', withId(1, PAYLOAD))), refused('which means another schema'))
})

test('Write on the topic is enough for both checks', async t => {
  const { ask, addUser, addAcls, bootstrap, trustFile } = await startSecured(t)
  const directory = temporaryDirectory()
  const as = ({ auth }: { auth: string }) => {
    const [user, password] = auth.split(':')
    const file = join(directory, `${user}.properties`)
    const lines = [
      'security.protocol=SASL_SSL',
      'ssl.truststore.type=PEM',
      `ssl.truststore.location=${trustFile.replaceAll('\\', '/')}`,
      'sasl.mechanism=SCRAM-SHA-512',
      `sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required username="${user}" password="${password}";`
    ]
    writeFileSync(file, lines.join('\n'))
    return (words: string, input = '') => run({ bootstrap }, [...words.split(' '), '--config', file], input)
  }
  const admin = as(ADMIN)
  const ann = as(await addUser('ann'))
  for (const name of ['payments', 'copy']) await ask(ADMIN, 'POST /api/topics', { name, partitions: 1 })
  await addAcls(allow('ann', 'WRITE', 'TOPIC', 'copy'))
  await ask(ADMIN, 'POST /api/subjects/payments-value/versions', { type: 'AVRO', schema: PAYMENT.schema })
  await admin('produce payments --schema', '{"account":4711,"cents":25}')
  const { out: line } = await admin('consume payments --exit -o json')
  shows(t, await ann('produce copy --json', line), WRITTEN)
  const foreign = line.replace(/"cluster":"[^"]+"/, '"cluster":"other"')
  shows(t, await ann('produce copy --json', foreign), refused('which belongs to a subject that you may not read'))
  shows(t, await ann('produce copy --json', '{"value":"x","timestamp":5}'), { code: 1, err: /keeps records for 7d/ })
  await addAcls(allow('ann', 'READ', 'TOPIC', 'copy'))
  const filtered = await ann('consume copy --exit --filter value.cents=25')
  shows(t, filtered, { code: 1, err: /a schema that cannot be fetched/ }, 'a filter does not pass over the record')
})
