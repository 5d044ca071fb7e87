// A command refuses a broker of a release before the previous one.
import { connect, createServer } from 'node:net'
import { type Test, test } from 'tap'
import { VERSION } from '../../../broker/version.ts'
import { parseAddresses } from '../../../clients/operations/requests/addresses.ts'
import { PREVIOUS_RELEASE } from '../../../protocol/previous-release.ts'
import { SINCE_PREVIOUS_RELEASE } from '../../../replication/metadata/programs.ts'
import { recordAt } from '../../../replication/metadata/records.ts'
import { Site } from '../../broker/features/backup/fixture.ts'
import { listen } from '../../harness/ports.ts'
import { shows } from '../../harness/shows.ts'
import { until } from '../../harness/waiting.ts'
import { brokerWith, run } from './command-process.ts'

/** A proxy through which the broker seems to run another release. */
async function disguised(t: Test, bootstrap: string, release: string): Promise<{ bootstrap: string }> {
  const { host, port } = parseAddresses(bootstrap, 'test')[0]!
  const server = createServer(client => {
    const broker = connect(port, host).setEncoding('latin1')
    client.pipe(broker)
    broker.on('data', (text: string) => client.write(text.replace(VERSION, release.padEnd(VERSION.length)), 'latin1'))
    client.on('error', () => broker.destroy())
    broker.on('error', () => client.destroy())
  })
  t.teardown(() => server.close())
  return { bootstrap: `127.0.0.1:${await listen(server)}` }
}

test('a command changes nothing on a broker of an old release, and works with the previous one', async t => {
  const { broker } = await brokerWith(t, {})
  const create = async (release: string) =>
    run(await disguised(t, broker.bootstrap, release), ['topic', 'create', 'orders'])
  const { code, err } = await create('0.7.0')
  t.equal(code, 1)
  t.match(err, /^moldau: broker 1 runs a moldau release before .* release by release, or stop all nodes .*\n$/)
  t.equal((await create(PREVIOUS_RELEASE)).code, 0)
})

test('doctor and can-stop fail while a voter of an old release runs', async t => {
  const { all, cluster } = await Site.start(t, null, {}, 3)
  const { controller, metadata, nodeId } = all.find(each => each.controller.activeControllerId === each.nodeId)!
  const voter = (nodeId % 3) + 1
  await until(() => metadata.image.controllers.has(voter))
  const registration = metadata.image.controllers.get(voter)!
  const features = registration.features.filter(each => each.name !== SINCE_PREVIOUS_RELEASE.name)
  const record = recordAt(33, 'RegisterControllerRecord', { ...registration, features })
  await controller.decide(() => ({ records: [record], response: null }))
  const refusal = new RegExp(`voter ${voter} runs a moldau release before`)
  shows(t, await run(cluster, ['doctor']), { code: 1, out: refusal })
  shows(t, await run(cluster, ['cluster', 'can-stop', String(nodeId)]), { code: 1, err: refusal })
})
