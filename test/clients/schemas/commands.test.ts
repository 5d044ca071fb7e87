// `moldau schema`, and `produce`, `consume` and `replay` with schemas, in processes of their own.
import { writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import { test } from 'tap'
import { longOnly } from '../../form.ts'
import { temporaryDirectory } from '../../harness/directories.ts'
import { listen } from '../../harness/ports.ts'
import { startMoldau } from '../../harness/processes.ts'
import { shows } from '../../harness/shows.ts'
import { run } from '../commands/command-process.ts'
import { startOnTerminal } from '../commands/terminal.ts'
import { avro, LARGE, ORDER, ORDER_FILES, record, startRegistry } from './samples.ts'

test('produce encodes JSON, and consume decodes it into a pipe only with --decode', async t => {
  const { broker } = await startRegistry(t, { orders: 1 })
  const file = join(temporaryDirectory(ORDER_FILES), 'order.avsc')
  const produced = await run(broker, ['produce', 'orders', '--schema', file], `${ORDER}\r\n\n{"id":2,"customer":{}}\n`)
  shows(t, produced, { code: 1, err: /line 3: the value does not fit orders-value version 1: .*name.*; 1 record ack/ })
  t.strictSame(await run(broker, ['consume', 'orders', '--exit', '--decode']), { code: 0, out: `${ORDER}\n`, err: '' })
  const [stored] = await broker.records('orders')
  const plain = await run(broker, ['consume', 'orders', '--exit', '--filter', `value.id=${LARGE}`])
  t.strictSame(plain, { code: 0, out: `${stored?.value}\n`, err: '' })
})

test(
  'a terminal gets decoded records, JSON lines keep their bytes, and a replay filters by field',
  longOnly,
  async t => {
    const { broker, client } = await startRegistry(t, { orders: 1, copy: 1, some: 1 })
    await client.register('names', avro('"string"'))
    await client.register('orders-value', avro(record('Order', { id: 'long' })))
    const flags = ['--schema', '--key-schema', 'names', '--key-separator', '|']
    shows(t, await run(broker, ['produce', 'orders', ...flags], `ann|{"id":${LARGE}}\nbob|{"id":2}`), { code: 0 })
    await broker.produce('orders', ['\0\0\0\0\x09?'])
    const shown = await startOnTerminal(['consume', 'orders', '--exit', '-b', broker.bootstrap], {}).ended
    shows(t, shown, {
      out: /"ann" {2}\{"id":9007199254740993\}\n.*"bob".*\n.*\\x00\t\?\n$/,
      err: 'moldau: the value at 0@2 is shown as it is stored: the registry has no schema id 9\n'
    })
    const lines = await run(broker, ['consume', 'orders', '--exit', '--decode', '-o', 'json'])
    await run(broker, ['produce', 'copy', '--json'], lines.out)
    const bytesOf = async (topic: string) => (await broker.records(topic)).map(each => [each.key, each.value])
    const all = await bytesOf('orders')
    t.strictSame(await bytesOf('copy'), all)
    await run(broker, ['replay', 'orders', '--from', 'start', '--into', 'some', '--filter', 'key=bob and value.id=2'])
    t.strictSame(await bytesOf('some'), [all[1]])
  }
)

test('check has an exit code for each outcome, and needs no broker for two files', longOnly, async t => {
  const cwd = temporaryDirectory({
    'a.avsc': record('A', { x: 'int' }),
    'b.avsc': record('A', { x: 'int', y: 'int' }),
    'c.avsc': '{'
  })
  const check = (...args: string[]) => startMoldau(['schema', 'check', ...args], { cwd, env: {} }).ended
  shows(t, await check('b.avsc', 'a.avsc'), { code: 0, out: 'a.avsc is compatible with b.avsc (BACKWARD)\n' })
  shows(t, await check('a.avsc', 'b.avsc'), {
    code: 1,
    out: /^b.avsc is not compatible with a.avsc \(BACKWARD\)\n +A.y .*\n +breaks: consumers with the new schema cannot read records written with a.avsc\n +fix: .*default/
  })
  shows(t, await check('a.avsc', 'c.avsc'), { code: 2, err: /could not check: c.avsc: line 1/ })
  shows(t, await check('mistyped.avsc', 'a.avsc'), { code: 2, err: /mistyped.avsc: there is no such file/ })
})

test('schemas are registered, shown, compared, configured, copied and deleted', longOnly, async t => {
  const { broker, client } = await startRegistry(t)
  const other = await startRegistry(t)
  const file = join(temporaryDirectory({ 'a.avsc': record('A', { x: 'int' }) }), 'a.avsc')
  const schema = async (...args: string[]): Promise<string> => {
    const { code, out, err } = await run(broker, ['schema', ...args])
    return code === 0 ? out : `${code} ${err}`
  }
  t.equal(await schema('register', 'a-value', file), 'registered a-value version 1 with the id 1\n')
  writeFileSync(file, record('A', { x: 'long' }))
  t.match(
    await schema('diff', 'a-value', file),
    /^- +\{"name": "x", "type": "int"\}\n\+ +\{"name": "x", "type": "long"\}$/m
  )
  shows(t, JSON.parse(await schema('register', 'a-value', file, '-o', 'json')), { version: 2, id: 2, isNew: true })
  t.equal(JSON.stringify(JSON.parse(await schema('get', 'a-value', '--version', '1'))), record('A', { x: 'int' }))
  t.equal(await schema('get', 'a-valeu'), "1 moldau: there is no subject 'a-valeu'; did you mean 'a-value'?\n")
  t.match(
    await schema('config', 'a-value', '--compatibility', 'full', '--mode', 'readonly'),
    /compatibility +FULL\nmode +READONLY\n/
  )
  t.match(await schema('list'), /^a-value +AVRO +2 +2 +2 +FULL$/m)
  await client.setMode(null, 'READONLY')
  const copied = await run(other.broker, ['schema', 'import', '--from', broker.schemaRegistry])
  shows(t, copied, { code: 0, out: /^imported 2 versions/ })
  t.strictSame([await other.client.modeInForce(null), await other.client.mode('a-value')], ['READWRITE', 'READONLY'])
  shows(t, await run(other.broker, ['schema', 'import', '-', '--dry-run'], await schema('export')), {
    out: /0 versions.* 1 mode;/
  })
  await client.setMode('a-value', 'READWRITE')
  const asked = startOnTerminal(['schema', 'delete', 'a-value', '--permanent', '-b', broker.bootstrap], {})
  asked.child.stdin.end('n\n')
  shows(t, await asked.ended, {
    code: 1,
    err: /a-value: versions 1, 2\n.*cannot be decoded.*\nDelete permanently from /
  })
  await client.setMode(null, 'READWRITE')
  await client.register('b', avro(record('B', { a: 'A' }), [{ name: 'A', subject: 'a-value', version: 1 }]))
  t.equal(
    await schema('delete', 'a-value'),
    '1 moldau: other schemas refer to a-value; delete them first: b version 1\n'
  )
  t.equal(await schema('delete', 'a-value', 'latest', '--permanent'), 'permanently deleted version 2 of a-value\n')
  t.strictSame(await client.versions('a-value', { deleted: true }), [1])
})

test('a login goes only to the registry with which it was saved', longOnly, async t => {
  const seen: string[] = []
  const server = createServer(({ url, headers }, response) => {
    seen.push(`${url} ${atob(headers.authorization?.slice('Basic '.length) ?? '')}`)
    response.end('[]')
  })
  await listen(server)
  t.teardown(() => server.close().closeAllConnections())
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`
  const directory = temporaryDirectory({
    'prod.properties': `schema.registry.url=${url}/prod\r\nbasic.auth.user.info=prod:1\r\n`
  })
  const env = {
    MOLDAU_PROFILES_DIR: directory,
    MOLDAU_SCHEMA_REGISTRY: `${url}/env`,
    MOLDAU_SCHEMA_REGISTRY_USER_INFO: 'env:2'
  }
  for (const flags of [[], ['--profile', 'prod'], ['--profile', 'prod', '--registry', `${url}/typed`]]) {
    await startMoldau(['schema', 'list', ...flags], { env }).ended
  }
  t.strictSame(seen, ['/env/subjects env:2', '/prod/subjects prod:1', '/typed/subjects '])
})
