// Starts a secured cluster from the files that a user of Kafka has: stores written by keytool, and a server.properties
// without any setting of moldau's own. The same files start moldau and Apache Kafka.

import assert from 'node:assert/strict'
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { issue } from '../../../clients/operations/secure/authority.ts'
import { type NodeProgram, nodeCommand, ServerProcess } from '../../../scripts/harness/server-process.ts'
import { run } from '../../../scripts/kafka/process.ts'
import type { Tools } from '../../../scripts/kafka/tools.ts'
import { authority, HOSTS, PLAIN_MODULE, SCRAM_MODULE } from '../../broker/security/login-fixture.ts'
import { freePorts } from '../../harness/ports.ts'
import { CLI } from '../../harness/processes.ts'
import { until } from '../frame/suite.ts'

export const OAUTH_MODULE = 'org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule required'
export const ALLOWED_URLS = 'org.apache.kafka.sasl.oauthbearer.allowed.urls'
export const STORE_PASSWORD = 'store-secret'
/** How long a login lasts on the listener SHORT. */
export const SESSION_MS = 2000

const LISTENERS = ['MUTUAL', 'LOGIN', 'SHORT', 'CONTROLLER'] as const
export type Listener = (typeof LISTENERS)[number]

export interface Setup {
  /** Contains the files of `writeStores`. */
  folder: string
  tools: Tools
  keysUrl: string
  tokenUrl: string
  fast: boolean
}

export interface Cluster extends Setup {
  count: number
  isKafka: boolean
  addresses(listener: Listener): string[]
}

async function succeed(command: string, args: string[], cwd: string): Promise<void> {
  const { code, stdout, stderr } = await run(command, args, { cwd })
  assert.equal(code, 0, `${command} ${args.join(' ')}\n${stdout}${stderr}`)
}

/** Writes ca.pem and trust.jks, and NAME.key, NAME.pem and a key store for `broker`, `renewed` and `alice`. */
export async function writeStores(folder: string): Promise<void> {
  const keytool = (words: string): Promise<void> =>
    succeed('keytool', `-J-XX:TieredStopAtLevel=1 ${words} -noprompt -storepass ${STORE_PASSWORD}`.split(' '), folder)
  const keyStore = async (name: string, subject: string, type: string): Promise<void> => {
    const { key, certificate } = await issue(authority, { subject, hosts: HOSTS })
    writeFileSync(join(folder, `${name}.key`), key)
    writeFileSync(join(folder, `${name}.pem`), certificate)
    // keytool cannot import a key from PEM.
    const bundle = `pkcs12 -export -inkey ${name}.key -in ${name}.pem -certfile ca.pem -out ${name}.bundle`
    await succeed('openssl', [...bundle.split(' '), '-passout', `pass:${STORE_PASSWORD}`], folder)
    const source = `-srckeystore ${name}.bundle -srcstorepass ${STORE_PASSWORD}`
    await keytool(`-importkeystore ${source} -destkeystore ${name}.${type} -deststoretype ${type}`)
  }
  writeFileSync(join(folder, 'ca.pem'), authority.certificate)
  await Promise.all([
    keytool('-importcert -file ca.pem -keystore trust.jks -storetype jks'),
    keyStore('broker', 'CN=broker', 'pkcs12'),
    keyStore('renewed', 'CN=broker', 'jks'),
    keyStore('alice', 'CN=alice', 'jks')
  ])
}

function serverProperties({ addresses, count, folder, keysUrl }: Cluster, index: number, data: string): string {
  const voters = addresses('CONTROLLER').map((address, each) => `${each + 1}@${address}`)
  return `process.roles=broker,controller
node.id=${index + 1}
log.dirs=${data}
controller.quorum.voters=${voters.join(',')}
controller.listener.names=CONTROLLER
listeners=${LISTENERS.map(name => `${name}://${addresses(name)[index]}`).join(',')}
listener.security.protocol.map=MUTUAL:SSL,LOGIN:SASL_SSL,SHORT:SASL_SSL,CONTROLLER:SSL
inter.broker.listener.name=LOGIN
default.replication.factor=${count}
offsets.topic.replication.factor=${count}
offsets.topic.num.partitions=3
group.initial.rebalance.delay.ms=0

ssl.keystore.type=PKCS12
ssl.keystore.location=${folder}/broker.pkcs12
ssl.keystore.password=${STORE_PASSWORD}
ssl.key.password=${STORE_PASSWORD}
ssl.truststore.location=${folder}/trust.jks
ssl.truststore.password=${STORE_PASSWORD}
ssl.client.auth=required
ssl.principal.mapping.rules=RULE:^CN=([^,]+).*$/$1/L,DEFAULT

sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-256,SCRAM-SHA-512,OAUTHBEARER
sasl.mechanism.inter.broker.protocol=SCRAM-SHA-512
listener.name.login.plain.sasl.jaas.config=${PLAIN_MODULE} \\
    user_admin="admin-secret" \\
    user_alice="alice-secret";
listener.name.login.scram-sha-256.sasl.jaas.config=${SCRAM_MODULE};
listener.name.login.scram-sha-512.sasl.jaas.config=${SCRAM_MODULE} \\
    username="admin" \\
    password="admin-secret";
listener.name.login.oauthbearer.sasl.jaas.config=${OAUTH_MODULE};
listener.name.login.oauthbearer.sasl.server.callback.handler.class=\\
    org.apache.kafka.common.security.oauthbearer.OAuthBearerValidatorCallbackHandler
sasl.oauthbearer.jwks.endpoint.url=${keysUrl}
sasl.oauthbearer.expected.issuer=provider
sasl.oauthbearer.expected.audience=kafka
listener.name.short.sasl.enabled.mechanisms=SCRAM-SHA-256
listener.name.short.scram-sha-256.sasl.jaas.config=${SCRAM_MODULE};
listener.name.short.scram-sha-256.connections.max.reauth.ms=${SESSION_MS}
delegation.token.secret.key=token-secret

authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer
super.users=User:admin;User:broker
`
}

/** Formats and starts `count` nodes, calls `use`, and kills the nodes. */
export async function withCluster(
  setup: Setup,
  { count, isKafka }: { count: number; isKafka: boolean },
  use: (cluster: Cluster) => Promise<void>
): Promise<void> {
  const all = (await freePorts(LISTENERS.length * count)).map(port => `127.0.0.1:${port}`)
  const addresses = (name: Listener): string[] => all.slice(LISTENERS.indexOf(name) * count).slice(0, count)
  const cluster: Cluster = { ...setup, count, isKafka, addresses }
  const program = isKafka ? setup.tools.program : process.execPath
  const format = [isKafka ? 'kafka.tools.StorageTool' : CLI, 'format', '-t', 'c2VjdXJpdHktaW50ZXJvcA']
  const nodeProgram: NodeProgram = isKafka ? { kind: 'kafka', program } : { kind: 'moldau', program: CLI }
  const env = { KAFKA_OPTS: `-Xmx512m -XX:TieredStopAtLevel=1 -D${ALLOWED_URLS}=${setup.keysUrl}` }
  const nodes: ServerProcess[] = []
  const startNode = async (index: number): Promise<void> => {
    const folder = join(setup.folder, `node-${index + 1}-of-${count}`)
    const file = join(folder, 'server.properties')
    const output = join(folder, 'broker.out')
    mkdirSync(folder)
    writeFileSync(file, serverProperties(cluster, index, join(folder, 'data')))
    const user = 'SCRAM-SHA-512=[name=admin,password=admin-secret]'
    await succeed(program, [...format, '-c', file, '--add-scram', user], folder)
    const node = new ServerProcess(nodeCommand(nodeProgram, file), { output, env })
    nodes.push(node)
    await until('the node is ready', 60_000, async () => {
      if (!isKafka) return node.hasPrinted(/ready/) || undefined
      node.checkRunning()
      // Kafka may be configured to log only warnings, so its output does not show when it is ready. A successful TLS
      // handshake does.
      const { stdout } = await run('openssl', ['s_client', '-connect', `${addresses('LOGIN')[index]}`])
      return stdout.includes('BEGIN CERTIFICATE') || undefined
    })
  }
  try {
    await Promise.all(Array.from({ length: count }, (_, index) => startNode(index)))
    await use(cluster)
  } finally {
    await Promise.all(nodes.map(node => node.end('SIGKILL')))
  }
}
