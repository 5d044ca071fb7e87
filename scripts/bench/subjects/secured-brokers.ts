// Starts the brokers for rows about security. moldau and Apache Kafka get the same settings. Each broker has a listener
// for every security protocol; the PLAINTEXT listener is used to set up a row.
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { freePorts } from '../../../clients/launch/processes/free-ports.ts'
import { createAuthority, issue } from '../../../clients/operations/secure/authority.ts'
import { CIPHER, MECHANISM } from '../client/secure-client.ts'
import type { SecuredBroker, SecuredKind } from '../workload.ts'
import { freshDirectory, KafkaHome, type Launch, startMoldau } from './launch.ts'

const PROTOCOLS = ['PLAINTEXT', 'SSL', 'SASL_PLAINTEXT', 'SASL_SSL'] as const
const AUTHORIZER = [
  'authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer',
  'super.users=User:ANONYMOUS'
]

export class SecuredBrokers {
  readonly #launch: Launch
  readonly #directory: string
  readonly #stops: (() => Promise<unknown>)[] = []

  constructor(launch: Launch, directory: string) {
    this.#launch = launch
    this.#directory = directory
  }

  /** Replaces the brokers of the previous row with new ones, so that all compared brokers start from the same state. */
  async replace(kinds: readonly SecuredKind[] = []): Promise<SecuredBroker[]> {
    await this.end()
    return await Promise.all(kinds.map(kind => this.#start(kind)))
  }

  async end(): Promise<void> {
    await Promise.all(this.#stops.splice(0).map(stop => stop()))
  }

  async #start(kind: SecuredKind): Promise<SecuredBroker> {
    const directory = freshDirectory(this.#directory)
    const authority = await createAuthority('bench')
    const { key, certificate } = await issue(authority, { subject: 'CN=broker', hosts: ['127.0.0.1'] })
    const keyStore = join(directory, 'broker.pem')
    writeFileSync(keyStore, `${key}\n${certificate}`, { mode: 0o600 })
    const [controllerPort, ...ports] = await freePorts(PROTOCOLS.length + 1)
    const entries = PROTOCOLS.map((name, index) => [name, `127.0.0.1:${ports[index]}`] as const)
    const listeners = entries.map(([name, address]) => `${name}://${address}`).join(',')
    const settings = [
      ...settingsOf(listeners, `127.0.0.1:${controllerPort}`, keyStore),
      ...(kind === 'with-authorizer' ? AUTHORIZER : [])
    ]
    const pid = await this.#spawn(directory, ports[0]!, settings)
    return {
      kind,
      pid,
      authority: authority.certificate,
      addresses: Object.fromEntries(entries) as SecuredBroker['addresses']
    }
  }

  async #spawn(directory: string, port: number, settings: readonly string[]): Promise<number> {
    if (this.#launch.kind === 'kafka') {
      const home = new KafkaHome(this.#launch.program, directory)
      this.#stops.push(() => home.stop())
      await home.start(port, settings)
      return home.pid
    }
    const node = startMoldau(this.#launch, directory, [...settings, 'moldau.log.flush.policy=page-cache'])
    this.#stops.push(() => node.end('SIGTERM'))
    await node.prints(/ready on/)
    return node.child.pid as number
  }
}

function settingsOf(listeners: string, controller: string, keyStore: string): string[] {
  const jaas = `${MECHANISM.toLowerCase()}.sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required;`
  return [
    'node.id=1',
    `controller.quorum.voters=1@${controller}`,
    'controller.listener.names=CONTROLLER',
    `listeners=${listeners},CONTROLLER://${controller}`,
    `advertised.listeners=${listeners}`,
    `listener.security.protocol.map=${PROTOCOLS.map(name => `${name}:${name}`).join(',')},CONTROLLER:PLAINTEXT`,
    'inter.broker.listener.name=PLAINTEXT',
    'ssl.keystore.type=PEM',
    `ssl.keystore.location=${keyStore}`,
    `ssl.cipher.suites=${CIPHER}`,
    `sasl.enabled.mechanisms=${MECHANISM}`,
    `listener.name.sasl_plaintext.${jaas}`,
    `listener.name.sasl_ssl.${jaas}`
  ]
}
