// The Apache Kafka from which a mirror copies: with KRaft or with ZooKeeper. The clients of the suite use an open
// listener and may do everything. A secured source has a second listener with TLS, for a user who may only read.
import assert from 'node:assert/strict'
import { mkdirSync, writeFileSync } from 'node:fs'
import { connect } from 'node:net'
import { delimiter, join } from 'node:path'
import { text } from 'node:stream/consumers'
import { metadata } from '../../../protocol/messages/metadata.ts'
import { run } from '../../../scripts/kafka/process.ts'
import { SHORT_LIVED_JVM, type Tools } from '../../../scripts/kafka/tools.ts'
import { authority, keyStoreOf, ofBroker, SCRAM_MODULE } from '../../broker/security/login-fixture.ts'
import { freePorts } from '../../harness/ports.ts'
import { sendToEach } from '../frame/cluster-requests.ts'
import { JavaServer, type Properties, writeProperties } from '../frame/java-server.ts'

export interface SourceKind {
  readonly classPath: readonly string[]
  readonly hasZooKeeper: boolean
  readonly isSecured: boolean
  readonly nodes: number
}

const MECHANISM = 'SCRAM-SHA-512'
const USER = 'reader'
export const PASSWORD = 'reader-secret'

const COMMON: Properties = {
  'super.users': 'User:ANONYMOUS',
  'auto.create.topics.enable': false,
  'group.initial.rebalance.delay.ms': 0,
  'offsets.topic.num.partitions': 2,
  'transaction.state.log.num.partitions': 1,
  'transaction.state.log.min.isr': 1,
  'log.cleaner.backoff.ms': 200,
  'log.cleaner.dedupe.buffer.size': 2_000_000,
  // A start after a kill checks the index of every segment.
  'log.index.size.max.bytes': 100_000
}

const SECURED: Properties = {
  'sasl.enabled.mechanisms': MECHANISM,
  'listener.name.sasl_ssl.scram-sha-512.sasl.jaas.config': `${SCRAM_MODULE};`,
  'ssl.keystore.type': 'PEM',
  ...Object.fromEntries(Object.entries(keyStoreOf(ofBroker)).map(([key, pem]) => [key, pem.replaceAll('\n', '\\n')]))
}

export class Source {
  /** The addresses of the open listener. */
  readonly bootstrap: string
  readonly #kind: SourceKind
  readonly #folder: string
  readonly #addresses: Readonly<Record<'open' | 'secured' | 'quorum', string[]>>
  readonly #brokers: JavaServer[] = []
  #zooKeeper: JavaServer | undefined

  private constructor(kind: SourceKind, folder: string, ports: number[]) {
    this.#kind = kind
    this.#folder = folder
    const next = () => ports.splice(0, kind.nodes).map(port => `127.0.0.1:${port}`)
    this.#addresses = { open: next(), secured: next(), quorum: next() }
    this.bootstrap = this.#addresses.open.join()
  }

  static async prepare(kind: SourceKind, folder: string): Promise<Source> {
    mkdirSync(folder, { recursive: true })
    return new Source(kind, folder, await freePorts(3 * kind.nodes))
  }

  async start(): Promise<void> {
    if (this.#kind.hasZooKeeper) await this.#startZooKeeper()
    for (let index = 0; index < this.#kind.nodes; index++) {
      const file = writeProperties(join(this.#folder, `${index + 1}.properties`), this.#settingsOf(index))
      if (!this.#kind.hasZooKeeper) await this.#format(file)
      this.#brokers.push(new JavaServer(this.#kind.classPath, 'kafka.Kafka', file))
      this.#brokers[index]!.start()
    }
    await this.#untilComplete()
  }

  /** Returns the flags with which a mirror reaches this source. Its user may read the topics with this prefix. */
  async admit(tools: Tools, prefix: string): Promise<string[]> {
    if (!this.#kind.isSecured) return ['--from', this.bootstrap]
    const call = (tool: 'kafka-acls' | 'kafka-configs', words: string) =>
      tools.ok(tool, ['--bootstrap-server', this.bootstrap, ...words.split(' ')])
    const allow = (words: string) => call('kafka-acls', `--add --allow-principal User:${USER} ${words}`)
    await call('kafka-configs', `--alter --user ${USER} --add-config ${MECHANISM}=[password=${PASSWORD}]`)
    await allow(`--operation Read --operation DescribeConfigs --topic ${prefix} --resource-pattern-type prefixed`)
    await allow('--operation Describe --group * --cluster')
    writeFileSync(join(this.#folder, 'ca.pem'), authority.certificate)
    const file = writeProperties(join(this.#folder, 'reader.properties'), {
      'security.protocol': 'SASL_SSL',
      'sasl.mechanism': MECHANISM,
      'sasl.jaas.config': `${SCRAM_MODULE} username="${USER}" password="${PASSWORD}";`,
      'ssl.truststore.type': 'PEM',
      'ssl.truststore.location': join(this.#folder, 'ca.pem')
    })
    return ['--from', this.#addresses.secured.join(), '--config', file]
  }

  /** Kills a broker, and resolves when it has returned. */
  async crash(index: number): Promise<void> {
    const broker = this.#brokers[index]!
    await broker.stop('SIGKILL')
    // A broker refuses to start while ZooKeeper has the session of its earlier process.
    await this.#zooKeeper?.until('the end of the session', async () => {
      return (await this.#sessions())?.includes(`/brokers/ids/${index + 1}`) === false || undefined
    })
    broker.start()
    await this.#untilComplete()
  }

  async kill(): Promise<void> {
    await Promise.all([...this.#brokers, this.#zooKeeper].map(each => each?.stop('SIGKILL')))
  }

  #settingsOf(index: number): Properties {
    const { hasZooKeeper, isSecured, nodes } = this.#kind
    const { open, secured, quorum } = this.#addresses
    const listeners = [`PLAINTEXT://${open[index]}`, ...(isSecured ? [`SASL_SSL://${secured[index]}`] : [])]
    const ofQuorum = hasZooKeeper
      ? {
          'broker.id': index + 1,
          listeners: listeners.join(),
          'zookeeper.connect': quorum[0]!,
          'zookeeper.session.timeout.ms': 6000,
          'zookeeper.connection.timeout.ms': 60_000,
          'authorizer.class.name': 'kafka.security.authorizer.AclAuthorizer'
        }
      : {
          'node.id': index + 1,
          'process.roles': 'broker,controller',
          listeners: [...listeners, `CONTROLLER://${quorum[index]}`].join(),
          'controller.listener.names': 'CONTROLLER',
          'listener.security.protocol.map': 'PLAINTEXT:PLAINTEXT,SASL_SSL:SASL_SSL,CONTROLLER:PLAINTEXT',
          'controller.quorum.voters': quorum.map((address, each) => `${each + 1}@${address}`).join(),
          'broker.session.timeout.ms': 5000,
          'broker.heartbeat.interval.ms': 500,
          'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer'
        }
    return {
      ...COMMON,
      ...ofQuorum,
      ...(isSecured ? SECURED : {}),
      'log.dirs': join(this.#folder, `data-${index + 1}`),
      'offsets.topic.replication.factor': nodes,
      'transaction.state.log.replication.factor': nodes
    }
  }

  async #format(file: string): Promise<void> {
    const jvm = [...SHORT_LIVED_JVM.split(' '), '-cp', this.#kind.classPath.join(delimiter)]
    const words = ['kafka.tools.StorageTool', 'format', '-t', 'bWlycm9yZWQtc291cmNlMQ', '-c', file]
    const { code, stdout, stderr } = await run('java', [...jvm, ...words])
    assert.equal(code, 0, stdout + stderr)
  }

  async #startZooKeeper(): Promise<void> {
    const file = writeProperties(join(this.#folder, 'zookeeper.properties'), {
      dataDir: join(this.#folder, 'zookeeper'),
      clientPortAddress: '127.0.0.1',
      clientPort: this.#addresses.quorum[0]!.split(':')[1]!,
      tickTime: 500,
      'admin.enableServer': false,
      '4lw.commands.whitelist': 'dump'
    })
    this.#zooKeeper = new JavaServer(this.#kind.classPath, 'org.apache.zookeeper.server.ZooKeeperServerMain', file)
    this.#zooKeeper.start()
    await this.#zooKeeper.until('ZooKeeper answers', () => this.#sessions())
  }

  /** ZooKeeper's list of sessions, with the nodes that end with them. Undefined while it starts. */
  async #sessions(): Promise<string | undefined> {
    const socket = connect(Number(this.#addresses.quorum[0]!.split(':')[1]), '127.0.0.1')
    // ZooKeeper does not close a connection that it gets during its start.
    socket.setTimeout(2000, () => socket.destroy()).write('dump')
    const answer = await text(socket).catch(() => '')
    return answer.includes('Ephemerals') ? answer : undefined
  }

  /** Waits until each broker knows all others, and all replicas are in sync. */
  async #untilComplete(): Promise<void> {
    for (const [index, broker] of this.#brokers.entries()) {
      await broker.until('Apache Kafka is complete', async () => {
        const [view] = await sendToEach(this.#addresses.open[index]!, metadata, 9, { topics: null }).catch(() => [])
        const partitions = view?.topics.flatMap(each => each.partitions) ?? []
        const isInSync = partitions.every(
          each => each.leaderId >= 0 && each.isrNodes.length === each.replicaNodes.length
        )
        return (isInSync && view?.brokers.length === this.#kind.nodes) || undefined
      })
    }
  }
}
