// Four real clients log in with every mechanism, and Kafka's tools manage the secured cluster. The full run does this
// on one node and on three. The fast run uses one node, tests refusals with one mechanism, and leaves out `toolChecks`.

import assert from 'node:assert/strict'
import { join } from 'node:path'
import { connect } from 'node:tls'
import type { ISocketFactory } from 'kafkajs'
import { systemClock } from '../../../broker/runtime/clock.ts'
import { run, which } from '../../../scripts/kafka/process.ts'
import { identityProvider, networkOf, PLAIN_MODULE } from '../../broker/security/login-fixture.ts'
import { missingTool } from '../../missing-tools.ts'
import { checkHealth } from '../frame/health.ts'
import { type Checks, type Suite, until } from '../frame/suite.ts'
import { noTools } from '../java/tools.ts'
import { ADMIN, ALICE, type Client, clients, kafkajsOf, type Login, PYTHON, VALUE } from './clients.ts'
import { ALLOWED_URLS, type Cluster, SESSION_MS, withCluster, writeStores } from './cluster.ts'
import { admitAlice, tool, toolChecks } from './tools.ts'

const PASSWORD_MECHANISMS = ['PLAIN', 'SCRAM-SHA-256', 'SCRAM-SHA-512'] as const
const SHORT_LOGIN: Login = { ...ALICE, listener: 'SHORT' }

export const security: Suite = {
  name: 'security',
  settings: {},
  async run({ kind, tools, scratch: folder, fast }, checks) {
    if (kind === 'given') return checks.notApplicable('all', 'the suite starts its own brokers')
    if (tools === undefined) return checks.skip('all', noTools)
    const missing = ['keytool', 'openssl'].find(program => which(program) === undefined)
    if (missing !== undefined) return checks.skip('all', missingTool(missing))
    const teardowns: (() => unknown)[] = []
    const provider = await identityProvider({ teardown: close => void teardowns.push(close) }, systemClock)
    const keysUrl = provider.settings['sasl.oauthbearer.jwks.endpoint.url'] ?? ''
    const tokenUrl = provider.settings['sasl.oauthbearer.token.endpoint.url'] ?? ''
    try {
      await Promise.all([writeStores(folder), tools.setProperty(ALLOWED_URLS, tokenUrl)])
      for (const count of fast || kind === 'kafka' ? [1] : [1, 3]) {
        const token = await provider.sign({ sub: ALICE.user })
        await withCluster({ folder, tools, keysUrl, tokenUrl, fast }, { count, isKafka: kind === 'kafka' }, cluster =>
          checkCluster(cluster, token, checks)
        )
      }
    } finally {
      for (const close of teardowns) close()
    }
  }
}

function titleOf({ count }: Cluster, text: string): string {
  return `${count === 1 ? 'one node' : 'three nodes'}: ${text}`
}

function topicOf(client: Client, login: Login): string {
  return `alice-${client.name}-${login.mechanism.replace(' ', '-')}`
}

async function checkCluster(cluster: Cluster, token: string, checks: Checks): Promise<void> {
  const logins: Login[] = [
    { ...ALICE, listener: 'MUTUAL', mechanism: 'mutual TLS' },
    ...PASSWORD_MECHANISMS.map(mechanism => ({ ...ALICE, mechanism })),
    { ...ALICE, mechanism: 'OAUTHBEARER', secret: token }
  ]
  await admitAlice(cluster)
  checks.pass(titleOf(cluster, 'the user of --add-scram adds a user with kafka-configs and rights with kafka-acls'))
  const topics = clients.flatMap(client => logins.map(login => topicOf(client, login)))
  const admin = kafkajsOf(cluster, ADMIN).admin()
  await admin.connect()
  await admin
    .createTopics({
      topics: [...topics, 'alice-token', 'alice-short', 'forbidden'].map(topic => ({ topic })),
      waitForLeaders: false
    })
    .finally(() => admin.disconnect())
  // The checks run concurrently, because the clients spend most of their time waiting for their own timers.
  await Promise.all([
    ...clients.map(client => checkClient(cluster, client, logins, checks)),
    checks.check(titleOf(cluster, 'kafkajs logs in again on an open connection'), () => kafkajsLogsInAgain(cluster)),
    checks.check(titleOf(cluster, 'Java logs in again on an open connection'), () => javaLogsInAgain(cluster))
  ])
  if (!cluster.isKafka) await checkHealthAsAdmin(cluster, checks)
  if (cluster.fast) return
  for (const [text, body] of Object.entries(toolChecks)) await checks.check(titleOf(cluster, text), () => body(cluster))
}

/** The settings are those of Kafka, so there is no HTTP listener. */
async function checkHealthAsAdmin({ addresses, folder }: Cluster, checks: Checks): Promise<void> {
  const network = await networkOf({
    'security.protocol': 'SASL_SSL',
    'sasl.mechanism': 'PLAIN',
    'sasl.jaas.config': `${PLAIN_MODULE} username="${ADMIN.user}" password="${ADMIN.secret}";`,
    'ssl.truststore.type': 'PEM',
    'ssl.truststore.location': join(folder, 'ca.pem')
  })
  await checkHealth({ bootstrap: addresses('LOGIN').join(), httpAddresses: [], network }, folder, checks)
}

async function checkClient(cluster: Cluster, client: Client, logins: Login[], checks: Checks): Promise<void> {
  const { name, pythonModule } = client
  if (pythonModule !== undefined) {
    const isInstalled = which(PYTHON) !== undefined && (await run(PYTHON, ['-c', `import ${pythonModule}`])).code === 0
    if (!isInstalled) return checks.skip(titleOf(cluster, name), missingTool(`python-${pythonModule}`))
  }
  for (const login of logins) {
    const title = titleOf(cluster, `${name}, ${login.mechanism}`)
    if (cluster.isKafka && name === 'librdkafka' && login.mechanism.startsWith('SCRAM')) {
      checks.notApplicable(title, 'Apache Kafka 4.4 refuses the SCRAM login of librdkafka 2.0')
      continue
    }
    const topic = topicOf(client, login)
    await checks.check(`${title}: produces and consumes`, async () => {
      assert.equal(await client.roundTrip(cluster, login, topic), VALUE)
    })
    if (cluster.fast && login.mechanism !== ALICE.mechanism) continue
    await checks.check(`${title}: producing without the right Write is refused`, () =>
      assert.rejects(client.roundTrip(cluster, login, 'forbidden'), client.missingPermission)
    )
    if (!PASSWORD_MECHANISMS.some(each => each === login.mechanism)) continue
    await checks.check(`${title}: a wrong password is refused`, () =>
      assert.rejects(client.roundTrip(cluster, { ...login, secret: 'wrong' }, topic), client.wrongPassword)
    )
  }
}

async function javaLogsInAgain(cluster: Cluster): Promise<void> {
  const records = (1.5 * SESSION_MS) / 100
  const words = `--topic alice-short --num-records ${records} --throughput 10 --record-size 10 --print-metrics`
  const output = await tool(cluster, 'kafka-producer-perf-test', words, SHORT_LOGIN)
  assert.match(output, new RegExp(`^${records} records sent`, 'm'))
  assert.match(output, /successful-reauthentication-total\S* +: [1-9]/)
  assert.match(output, /failed-reauthentication-total\S* +: 0/)
}

async function kafkajsLogsInAgain(cluster: Cluster): Promise<void> {
  const counts = { opened: 0, closedByBroker: 0, logins: 0 }
  const socketFactory: ISocketFactory = ({ host, port, ssl, onConnect }) => {
    counts.opened++
    return connect({ host, port, ...ssl }, onConnect).on('end', () => counts.closedByBroker++)
  }
  const producer = kafkajsOf(cluster, SHORT_LOGIN, {
    socketFactory,
    // Kafka allows at most one re-authentication per second on a connection, so the client must wait longer than that.
    reauthenticationThreshold: SESSION_MS - 1100
  }).producer()
  producer.on(producer.events.REQUEST, ({ payload }) => {
    if (payload.apiName === 'SaslHandshake') counts.logins++
  })
  await producer.connect()
  try {
    // After two re-authentications, the session of the first login has certainly expired.
    await until('two more logins than connections', 30_000, async () => {
      await producer.send({ topic: 'alice-short', messages: [{ value: VALUE }] })
      return counts.logins >= counts.opened + 2 || undefined
    })
    assert.equal(counts.closedByBroker, 0)
  } finally {
    await producer.disconnect()
  }
}
