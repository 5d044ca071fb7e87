// /api over HTTP: responses follow their schemas, errors have a status and a line that says what to do, and the console
// is disabled on addresses that other machines can reach.

import { test } from 'tap'
import type { TSchema } from 'typebox'
import { Value } from 'typebox/value'
import * as contract from '../../../clients/console/contract/contract.ts'
import * as groupContract from '../../../clients/console/contract/groups.ts'
import { NodeList } from '../../../clients/console/contract/nodes.ts'
import { GroupMember } from '../../../clients/operations/requests/group-member.ts'
import { RecordWriter } from '../../../clients/operations/requests/writer.ts'
import { createEach } from '../../../clients/operations/topics.ts'
import { shows } from '../../harness/shows.ts'
import { startConsole } from './console-process.ts'

async function ask(address: string, path: string, body?: object, method = body === undefined ? 'GET' : 'POST') {
  const headers = { 'content-type': 'application/json' }
  const response = await fetch(`${address}/api/${path}`, {
    method,
    ...(body !== undefined && { headers, body: JSON.stringify(body) })
  })
  return { status: response.status, data: (await response.json()) as Record<string, unknown> }
}

test('each response of /api follows its schema', async t => {
  const { address, remote } = await startConsole(t)
  await createEach(remote, [{ name: 'orders', partitions: 2 }])
  const writer = await RecordWriter.open(remote)
  const headers = [{ key: 'a', value: null }]
  for (let i = 0; i < 10; i++) await writer.write({ topic: 'orders', key: null, value: Buffer.from([i, 255]), headers })
  await writer.flush()
  const member = await GroupMember.open(remote, 'billing', ['orders'])
  t.teardown(() => member.leave())
  await member.join()
  member.position({ topic: 'orders', partition: 0, offset: 1 })
  await member.commit()
  const paths: readonly [string, TSchema][] = [
    ['overview', contract.Overview],
    ['nodes', NodeList],
    ['topics?sort=bytes', contract.TopicList],
    ['topics/orders', contract.Topic],
    ['topics/orders/records?limit=3', contract.RecordPage],
    ['topics/orders/records/live', contract.RecordPage],
    ['topics/orders/partitions/0/records/0', contract.RecordView],
    ['groups', groupContract.GroupList],
    ['groups/billing', groupContract.Group]
  ]
  for (const [path, schema] of paths) {
    const { status, data } = await ask(address, path)
    t.equal(status, 200, path)
    t.strictSame([...Value.Errors(schema, data)].slice(0, 3), [], `${path} follows its schema`)
  }
  const preview = await ask(address, 'replays', { topic: 'orders', into: 'again', from: 'start', dryRun: true })
  t.strictSame([...Value.Errors(contract.Replay, preview.data)], [])
  const { data: description } = await ask(address, 'openapi.json')
  t.ok(Object.keys(description.paths as object).length >= 10)
  const value = await fetch(`${address}/api/topics/orders/partitions/0/records/0/value`)
  t.match(value.headers.get('content-disposition'), 'attachment; filename="orders-0-0"')
  t.equal((await value.arrayBuffer()).byteLength, 2)
  await ask(address, 'topics/orders/records', { key: null, value: null })
  const [newest] = (await ask(address, 'topics/orders/records?limit=1')).data.records as contract.RecordView[]
  t.strictSame([newest?.key, newest?.value], [null, null], 'null is not written as an empty text')
  t.equal((await ask(address, 'topics/orders', { settings: { 'retention.ms': null } }, 'PATCH')).status, 200)
})

test('a request to /api that cannot succeed gets a status and one line that says what to do', async t => {
  const { address, remote } = await startConsole(t)
  await createEach(remote, [{ name: 'orders', partitions: 1 }])
  const cases: readonly [string, object | undefined, number, RegExp][] = [
    ['topics/order', undefined, 404, /did you mean 'orders'/],
    ['topics/orders/records?from=18.12.2026', undefined, 400, /is not a valid offset or time/],
    ['topics/orders/records?filter=key', undefined, 400, /is not a filter/],
    ['topics/orders/records?partition=7', undefined, 404, /has only partition 0/],
    ['topics/orders/records?cursor=x', undefined, 400, /cursor/],
    ['topics/orders/records?limit=0', undefined, 400, /limit/],
    ['topics/orders/partitions/0/records/5', undefined, 404, /no such record/],
    ['groups/none', undefined, 404, /there is no group 'none'/],
    ['groups/none/seek', {}, 400, /either `to` or `by`/],
    ['topics', { name: 'orders' }, 409, /exists/],
    ['topics', { name: 'a b' }, 422, /a b/],
    ['topics', { nam: 'x' }, 400, /^the field `name` is required$/],
    ['topics', { name: '' }, 400, /^the name must not be empty$/],
    ['topics', { name: 'x', partitions: 1.5 }, 400, /^the number of partitions must be a whole number$/],
    ['topics?sort=age', undefined, 400, /^the sort must be one of name, records, bytes, partitions$/],
    ['moves/preview', { replicationFactor: 0 }, 400, /^the replication factor must be at least 1$/],
    ['topics/orders/records', { value: '?', isBase64: true }, 400, /base64/],
    ['replays', { topic: 'orders', into: 'x', from: 'start' }, 404, /there is no topic 'x'/],
    ['nothing', undefined, 404, /no such page/]
  ]
  for (const [path, body, status, error] of cases)
    shows(t, await ask(address, path, body), { status, data: { error } }, path)
  const text = await fetch(`${address}/api/topics`, { method: 'POST', body: '{"name":"x"}' })
  t.equal(text.status, 403, 'a form cannot send application/json')
  const foreign = await fetch(`${address}/api/topics`, { headers: { origin: 'http://evil.example' } })
  t.equal(foreign.status, 403)
  const proxied = await fetch(`${address}/api/topics`, { headers: { authorization: `Basic ${btoa('proxy:user')}` } })
  t.equal(proxied.status, 200, 'a broker without security ignores the credentials that a proxy passes on')
  for (const path of ['livez', 'readyz', 'metrics']) {
    const response = await fetch(`${address}/${path}`, { headers: { origin: 'http://evil.example' } })
    t.equal(response.status, 200, `/${path} is served to every caller`)
    // An unread body keeps its socket open until it is garbage collected.
    await response.arrayBuffer()
  }
})

test('the console is disabled on a non-loopback address, unless it is enabled explicitly', async t => {
  const open = await startConsole(t, ['moldau.http.listener=0.0.0.0:0', 'moldau.console=on'])
  t.equal((await fetch(`${open.address}/api/groups`)).status, 200)
  const { address } = await startConsole(t, ['moldau.http.listener=0.0.0.0:0'], false)
  const page = await fetch(`${address}/`)
  t.equal(page.status, 404)
  t.match(await page.text(), /set moldau\.console=on/)
  t.equal((await fetch(`${address}/api/groups`)).status, 404)
  t.equal((await fetch(`${address}/livez`)).status, 200)
})
