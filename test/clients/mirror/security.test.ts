// Mirrors between secured clusters, and sources that cannot be used.
import { writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import { test } from 'tap'
import { longOnly } from '../../form.ts'
import { startBroker } from '../../harness/brokers.ts'
import { temporaryDirectory } from '../../harness/directories.ts'
import { freePorts, listen } from '../../harness/ports.ts'
import { shows } from '../../harness/shows.ts'
import { eventually } from '../../harness/waiting.ts'
import { withSlashes } from '../../systems.ts'
import { ADMIN, allow, startSecured } from '../console/secured-console.ts'
import { commandFor, twoBrokers } from './clusters.ts'

const PASSWORD = 'secret-of-the-source'

test('each cluster gets its own login, and nothing shows the password of the source', longOnly, async t => {
  const target = await startSecured(t, ['moldau.mirror.refresh.interval.ms=100'])
  const directory = temporaryDirectory()
  const settings = Object.fromEntries(target.settings.map(each => each.split(/=(.*)/s, 2)))
  const source = await startBroker({
    settings: { ...settings, 'moldau.first.users': `SCRAM-SHA-512=[name=admin,password=${PASSWORD}]` },
    topics: ['orders:1']
  })
  t.teardown(() => source.stop())
  await source.produce('orders', ['a'])
  const file = (name: string, servers: string, login: string): string => {
    const [user, password] = login.split(':')
    const lines = [`bootstrap.servers=${servers}`, 'security.protocol=SASL_SSL', 'sasl.mechanism=SCRAM-SHA-512']
    lines.push(`sasl.username=${user}`, `sasl.password=${password}`)
    lines.push(`ssl.truststore.location=${withSlashes(target.trustFile)}`)
    writeFileSync(join(directory, name), lines.join('\n'))
    return join(directory, name)
  }
  const admin = file('admin', target.bootstrap, ADMIN.auth)
  const viewer = file('viewer', target.bootstrap, (await target.addUser('viewer')).auth)
  shows(t, await commandFor(target)('topic list --config', viewer), { code: 0 })
  await target.addAcls(allow('viewer', 'DESCRIBE', 'CLUSTER'))
  t.notMatch(target.output(), 'access-denied', 'the mark on mirrored topics causes no denial')
  const right = file('right', source.bootstrap, `admin:${PASSWORD}`)
  const wrong = file('wrong', source.bootstrap, `admin:${PASSWORD}!`)
  const moldau = commandFor(target)
  const create = (ofSource: string, ofTarget: string) =>
    moldau('mirror create old --topics orders --config', ofSource, '--target-config', ofTarget)
  const refused = await Promise.all([create(wrong, admin), create(right, viewer)])
  shows(t, refused, [
    { code: 1, err: new RegExp(`authentication at ${source.bootstrap} failed`) },
    { code: 1, err: /lacks one of the permissions ALTER, ALTER_CONFIGS and CREATE on the cluster/ }
  ])
  const created = await create(right, admin)
  shows(t, created, { code: 0 })
  const ask = (line: string) => target.ask(ADMIN, line)
  const metrics = await eventually(
    () => ask('GET /metrics'),
    ({ text }) => /^moldau_mirror_copied_bytes_total\{mirror="old"\} [1-9]/m.test(text)
  )
  const shown = await Promise.all([
    moldau('mirror status old --json --config', viewer),
    moldau('dump', join(target.directory, '__cluster_metadata-0')),
    ask('GET /api/mirrors'),
    ask('GET /api/topics')
  ])
  shows(t, shown, [
    { code: 0, out: /"security": "SASL_SSL SCRAM-SHA-512"/ },
    { code: 0, out: /"name":"secrets","value":"\(hidden\)"/ },
    { status: 200, text: /"name":"old"/ },
    { status: 200, text: /"mirror":"old"/ }
  ])
  t.notMatch(JSON.stringify([refused, created, metrics, shown, target.output()]), PASSWORD)
})

test(
  'a source that is down, is not Kafka or is the target gets a message, and no mirror is made',
  longOnly,
  async t => {
    const { target, create, moldau } = await twoBrokers(t)
    const web = createServer()
    t.teardown(() => web.close())
    await listen(web)
    const from = (address: string) => moldau(`mirror create old --topics * --from ${address}`)
    const results = await Promise.all([
      from(`127.0.0.1:${(await freePorts(1))[0]}`),
      from(`127.0.0.1:${(web.address() as AddressInfo).port}`),
      from(target.broker.bootstrap),
      from('alice:hunter2@127.0.0.1:1'),
      moldau(`${create} --dry-run`)
    ])
    shows(t, results, [
      { code: 1, err: /^moldau: .*127\.0\.0\.1:\d+.*\n$/ },
      { code: 1, err: /^moldau: .*127\.0\.0\.1:\d+.*\n$/ },
      { code: 1, err: /the source is this cluster itself/ },
      { code: 2, err: 'moldau: --from: write only HOST:PORT; credentials belong in the file of --config\n' },
      { code: 0, out: /^TOPIC +PARTITIONS\norders +2\nwould create/ }
    ])
    shows(t, await moldau('mirror list --json'), { out: '[]\n' })
  }
)
