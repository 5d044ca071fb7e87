// The cluster of the suite `securing`, and what its operator does: run commands, edit settings and restart nodes.

import assert from 'node:assert/strict'
import { randomUUID } from 'node:crypto'
import { appendFileSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { Kafka, logLevel } from 'kafkajs'
import { clientNetwork } from '../../../broker/security/client-network.ts'
import { LocalCluster } from '../../../clients/launch/processes/cluster.ts'
import { layOutAnywhere } from '../../../clients/launch/processes/layout.ts'
import { type Place, Watch } from '../../../clients/launch/processes/watch.ts'
import { javaSettings } from '../../../clients/operations/secure/client-settings.ts'
import { type Changes, editProperties } from '../../../clients/operations/secure/properties-edit.ts'
import { readProperties } from '../../../protocol/properties.ts'
import { run } from '../../../scripts/kafka/process.ts'
import { Notes } from '../../../scripts/soak/load.ts'
import { freePorts } from '../../harness/ports.ts'
import { CLI } from '../../harness/processes.ts'
import { eventually } from '../../harness/waiting.ts'
import type { Monitored } from '../frame/health.ts'
import { Silences } from '../frame/silences.ts'
import type { SecuringNode } from './securing-settings.ts'

export const PARTITIONS = 6
export const WAIT_LIMIT_MS = 30_000
const NODES = 3

export class Stage {
  readonly nodes: readonly SecuringNode[]
  readonly cluster: LocalCluster
  readonly secrets: string
  readonly notes = new Notes(PARTITIONS)
  readonly silences = new Silences(this.notes, PARTITIONS)
  /** The first password of all users. */
  readonly password: string = randomUUID()
  /** How the operator reaches the cluster: on the open ports until `logInAsAdmin` is called. */
  #operator: { readonly watch: Watch; readonly places: readonly Place[]; readonly flags: readonly string[] }
  monitored: Monitored

  static async create(directory: string): Promise<Stage> {
    const layout = await layOutAnywhere({ directory, brokers: NODES })
    const taken = layout.flatMap(each => [each.port, each.controllerPort])
    const ports = (await freePorts(3 * NODES + taken.length)).filter(port => !taken.includes(port))
    const next = (): number => ports.pop() as number
    // `set` is emptied because it would override the settings file.
    const nodes = layout.map(each => ({
      ...each,
      set: [],
      loginPort: next(),
      brokerTlsPort: next(),
      controllerTlsPort: next()
    }))
    return new Stage(directory, nodes)
  }

  private constructor(directory: string, nodes: readonly SecuringNode[]) {
    this.nodes = nodes
    this.secrets = join(directory, 'moldau-secrets')
    this.cluster = new LocalCluster({
      nodes,
      command: [process.execPath, CLI],
      onLine: (nodeId, line) => appendFileSync(join(directory, `node-${nodeId}.log`), `${line}\n`),
      onFailed: (nodeId, reason) => this.notes.wrong.push(`node ${nodeId} ended by itself: ${reason}`)
    })
    this.#operator = { watch: this.cluster.watch, places: nodes, flags: ['-b', this.cluster.bootstrap] }
    this.monitored = { bootstrap: this.cluster.bootstrap, httpAddresses: [] }
  }

  makeCertificates(): Promise<void> {
    return moldau(['secure', '--certificates-only', '--dir', this.secrets, ...this.nodes.map(each => each.file)])
  }

  /** Runs a command of moldau on the cluster. */
  command(line: string, input?: string): Promise<void> {
    return moldau([...line.split(' '), ...this.#operator.flags], input)
  }

  async logInAsAdmin(password = this.password): Promise<void> {
    const file = join(this.secrets, 'admin.properties')
    const authorityFile = join(this.secrets, 'ca.pem')
    const text = javaSettings({ servers: this.#loginServers, user: 'admin', password, authorityFile })
    writeFileSync(file, text)
    const network = await clientNetwork(new Map(readProperties(text, file).map(each => [each.key, each.value])))
    const places = this.nodes.map(each => ({ ...each, port: each.loginPort }))
    this.#operator.watch.close()
    this.#operator = { watch: new Watch(network), places, flags: ['--config', file] }
    this.monitored = { bootstrap: this.#loginServers.join(), httpAddresses: [], network }
    await this.inSync()
  }

  /** Returns a client that logs in as this user. Without a user, it connects to the open ports. */
  kafka(username?: string): Kafka {
    const common = {
      logLevel: logLevel.NOTHING,
      connectionTimeout: 5000,
      retry: { initialRetryTime: 50, maxRetryTime: 500, retries: 20 }
    }
    if (username === undefined) return new Kafka({ ...common, brokers: this.cluster.bootstrap.split(',') })
    return new Kafka({
      ...common,
      brokers: this.#loginServers,
      ssl: { ca: readFileSync(join(this.secrets, 'ca.pem')) },
      sasl: { mechanism: 'scram-sha-512', username, password: this.password }
    })
  }

  /** For each node in turn, changes the settings and restarts the node. */
  async restartEach(changesOf: (node: SecuringNode) => Changes): Promise<void> {
    for (const node of this.nodes) {
      writeFileSync(node.file, editProperties(readFileSync(node.file, 'utf8'), changesOf(node), 'Security'))
      await this.cluster.process(node.nodeId).stop()
      await this.cluster.process(node.nodeId).start()
      await this.inSync()
      await this.everyPartitionWorks()
    }
  }

  /** Waits until every node reports that all replicas are in sync. */
  async inSync(): Promise<void> {
    const { watch, places } = this.#operator
    for (const place of places) {
      const isInSync = async (): Promise<boolean> => {
        const view = await watch.view(place)
        return view?.brokers.length === NODES && view.partitions.every(each => each.isr.length === NODES)
      }
      await eventually(isInSync, Boolean, {
        what: `node ${place.nodeId} to report all replicas in sync`,
        limitMs: WAIT_LIMIT_MS,
        pauseMs: 20
      })
    }
  }

  /** Waits until every partition has acknowledged a new record, and the group has read it. */
  async everyPartitionWorks(): Promise<void> {
    const { notes, silences } = this
    const sinceMs = performance.now()
    await eventually(async () => silences.haveEndedSince(sinceMs), Boolean, {
      what: 'an acknowledgement in every partition',
      limitMs: WAIT_LIMIT_MS,
      pauseMs: 20
    }).catch(error => {
      const counts = { acknowledged: notes.acked.map(each => each.length), errors: [...notes.errors] }
      throw new Error(`${error.message}: ${JSON.stringify(counts)}`)
    })
    const offsets = notes.acked.map(batches => batches.at(-1)?.baseOffset ?? 0)
    const isRead = async (): Promise<boolean> => {
      assert.deepEqual(notes.wrong, [])
      return offsets.every((offset, partition) => notes.consumed[partition]?.has(offset))
    }
    await eventually(isRead, Boolean, { what: 'the group to read new records', limitMs: WAIT_LIMIT_MS, pauseMs: 20 })
  }

  async controller(): Promise<number> {
    const { watch, places } = this.#operator
    const nodeId = await watch.first(places, place => watch.controller(place))
    assert.ok(nodeId !== null, 'the cluster has a controller')
    return nodeId
  }

  kill(): Promise<void> {
    this.#operator.watch.close()
    return this.cluster.kill()
  }

  get #loginServers(): string[] {
    return this.nodes.map(each => `${each.host}:${each.loginPort}`)
  }
}

async function moldau(args: readonly string[], input?: string): Promise<void> {
  const { code, stderr } = await run(process.execPath, [CLI, ...args], { input })
  assert.equal(code, 0, `moldau ${args.join(' ')}: ${stderr}`)
}
