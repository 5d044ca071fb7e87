// A cluster whose directories Apache Kafka formats. Apache Kafka and moldau run it in turns, with the same settings.
import assert from 'node:assert/strict'
import type { ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { freePorts } from '../../../clients/launch/processes/free-ports.ts'
import { end, launch, run } from '../../../scripts/kafka/process.ts'
import { kafkaOf } from '../frame/kafkajs-client.ts'
import { until } from '../frame/suite.ts'

const MOLDAU = resolve(import.meta.dirname, '../../../bin/moldau.cjs')

export interface Layout {
  readonly kafkaVersion: string
  /** process.roles of each node. */
  readonly roles: readonly string[]
  readonly directories: readonly string[]
  readonly metadataDirectory?: string
  /** Further arguments of kafka-storage format. */
  readonly format?: readonly string[]
}

export class MovedNodes {
  readonly brokers: { readonly nodeId: number; readonly address: string; readonly saslAddress: string }[] = []
  readonly #program: string
  readonly #home: string
  readonly #layout: Layout
  readonly #env: Record<string, string>
  readonly #files: string[] = []
  #running: { readonly child: ChildProcess; readonly ended: Promise<unknown>; readonly output: string }[] = []

  constructor(program: string, home: string, layout: Layout) {
    this.#program = program
    this.#home = home
    this.#layout = layout
    this.#env = { KAFKA_VERSION: layout.kafkaVersion, KAFKA_OPTS: '-Xmx512m -XX:TieredStopAtLevel=1' }
  }

  get bootstrap(): string {
    return this.brokers.map(each => each.address).join(',')
  }

  directoriesOf(nodeId: number): string[] {
    return this.#layout.directories.map(name => join(this.#home, `${nodeId}-${name}`))
  }

  async format(settings: Record<string, string>): Promise<void> {
    const { roles, metadataDirectory, format = [] } = this.#layout
    mkdirSync(this.#home, { recursive: true })
    const ports = await freePorts(3 * roles.length)
    const at = (index: number, listener: number): string => `127.0.0.1:${ports[3 * index + listener]}`
    const voters = roles.flatMap((each, index) => (each.includes('controller') ? [`${index + 1}@${at(index, 2)}`] : []))
    for (const [index, role] of roles.entries()) {
      const nodeId = index + 1
      if (role.includes('broker')) this.brokers.push({ nodeId, address: at(index, 0), saslAddress: at(index, 1) })
      const listeners = [
        ...(role.includes('broker') ? [`PLAINTEXT://${at(index, 0)}`, `SASL://${at(index, 1)}`] : []),
        ...(role.includes('controller') ? [`CONTROLLER://${at(index, 2)}`] : [])
      ]
      const lines = [
        `process.roles=${role}`,
        `node.id=${nodeId}`,
        format.includes('--standalone')
          ? `controller.quorum.bootstrap.servers=${at(0, 2)}`
          : `controller.quorum.voters=${voters}`,
        `listeners=${listeners}`,
        'controller.listener.names=CONTROLLER',
        'listener.security.protocol.map=PLAINTEXT:PLAINTEXT,SASL:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT',
        `log.dirs=${this.directoriesOf(nodeId)}`,
        ...(metadataDirectory ? [`metadata.log.dir=${join(this.#home, `${nodeId}-${metadataDirectory}`)}`] : []),
        ...Object.entries(settings).map(([key, value]) => `${key}=${value}`)
      ]
      const file = join(this.#home, `${nodeId}.properties`)
      writeFileSync(file, `${lines.join('\n')}\n`)
      this.#files.push(file)
      const words = ['kafka.tools.StorageTool', 'format', '-t', 'bW92ZWQtY2x1c3Rlci0wMQ', '-c', file, ...format]
      const { code, stdout, stderr } = await run(this.#program, words, { env: this.#env, limitMs: 300_000 })
      assert.equal(code, 0, stdout + stderr)
    }
  }

  async checkData(): Promise<void> {
    for (const file of this.#files) {
      const { stdout, stderr } = await run(process.execPath, [MOLDAU, 'check-data', file])
      assert.match(stdout + stderr, /^moldau can start .*ACLs: [1-9]/)
    }
  }

  /** Resolves when every broker answers and all replicas are in sync. */
  async start(kind: 'kafka' | 'moldau'): Promise<void> {
    this.#running = this.#files.map(file => {
      const output = `${file}.${kind}.out`
      const child =
        kind === 'kafka'
          ? launch(this.#program, ['kafka.Kafka', file], { env: this.#env, output })
          : launch(process.execPath, [MOLDAU, 'start', file], { output })
      return { child, ended: once(child, 'exit'), output }
    })
    for (const { address } of this.brokers) {
      await until(`${kind} answers`, 120_000, async () => {
        const failed = this.#running.find(({ child }) => child.exitCode !== null)
        if (failed) throw new Error(readFileSync(failed.output, 'utf8').slice(-3000))
        return (await this.#isComplete(address)) || undefined
      })
    }
  }

  async #isComplete(bootstrap: string): Promise<boolean> {
    const admin = kafkaOf({ bootstrap }).admin({ retry: { retries: 0 } })
    try {
      await admin.connect()
      const partitions = (await admin.fetchTopicMetadata()).topics.flatMap(each => each.partitions)
      const isInSync = partitions.every(each => each.isr.length === each.replicas.length)
      return isInSync && (await admin.describeCluster()).brokers.length === this.brokers.length
    } catch {
      return false // The broker is still starting.
    } finally {
      await admin.disconnect()
    }
  }

  /** Stops the nodes that are only controllers last, because brokers need them for an orderly stop. */
  async stop(): Promise<void> {
    for (const isBroker of [true, false]) {
      const nodes = this.#running.filter((_, index) => this.#layout.roles[index]?.includes('broker') === isBroker)
      for (const { child } of nodes) end(child, 'SIGTERM')
      await Promise.all(nodes.map(each => each.ended))
    }
  }
}
