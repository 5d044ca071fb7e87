// Changes through the console and the schema registry are logged with the address of the HTTP client.
import { request } from 'node:http'
import { test } from 'tap'
import { startProcess } from '../../clients/console/console-process.ts'
import { shows } from '../../harness/shows.ts'
import { until } from '../../harness/waiting.ts'

/** Only Linux has further loopback addresses by default. */
const [ONE, OTHER] = process.platform === 'linux' ? ['127.0.0.2', '127.0.0.3'] : ['127.0.0.1', '127.0.0.1']

test('a broker without security', async t => {
  const { address, output } = await startProcess(t, ['moldau.http.listener=127.0.0.1:0'])
  const send = (method: string, path: string, body: object = {}, localAddress = ONE) =>
    new Promise((resolve, reject) => {
      const text = JSON.stringify(body)
      const headers = { 'content-type': 'application/json', 'content-length': text.length, 'user-agent': 'tool' }
      const options = {
        host: '127.0.0.1',
        port: new URL(address).port,
        method,
        path,
        headers,
        localAddress,
        agent: false
      }
      request(options, response => resolve(response.resume().statusCode))
        .on('error', reject)
        .end(text)
    })
  t.equal(await send('POST', '/api/topics', { name: 'orders' }), 200)
  const schema = { schema: '"string"' }
  t.equal(await send('POST', '/subjects/s/versions', schema), 200)
  t.equal(await send('POST', '/subjects/s/versions', schema), 200)
  t.equal(await send('POST', '/subjects/s/versions', { schema: '"int"' }), 409)
  await send('PUT', '/config', { compatibility: 'NONE', defaultMetadata: { properties: { key: 'SECRET' } } })
  await send('DELETE', '/subjects/s')
  await send('DELETE', '/subjects/s?permanent=true')
  t.equal(await send('POST', '/api/subjects/typed/check', schema), 200)
  t.equal(await send('POST', '/api/subjects/typed/versions', schema, OTHER), 200)
  t.equal(await send('DELETE', '/api/topics/orders', {}, OTHER), 200)
  await until(() => /"DeleteTopics".*\n/.test(output()))
  const lines = output()
    .split('\n')
    .filter(each => each.includes('"admin-change"'))
    .map(each => JSON.parse(each))
  const ofRegistry = { resource: 'subject', outcome: 'done', address: ONE, client: 'tool' }
  shows(t, lines, [
    { action: 'create', name: 'orders', address: ONE, client: 'moldau-console' },
    { action: 'create', name: '_schemas' },
    { resource: 'broker', client: 'moldau-schema-registry' },
    { ...ofRegistry, action: 'register', name: 's', details: { version: 1, id: 1 } },
    { ...ofRegistry, action: 'replace-settings', details: { set: { compatibilityLevel: 'NONE' } } },
    { ...ofRegistry, action: 'delete' },
    { ...ofRegistry, action: 'delete-version-permanently' },
    { action: 'register', name: 'typed', address: OTHER, client: 'moldau-console' },
    { action: 'delete', name: 'orders', address: OTHER }
  ])
  t.notMatch(output(), /SECRET/)
})
