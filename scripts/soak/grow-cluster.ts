// The nodes of `npm run grow`. The cluster is changed only with ordinary `moldau` commands, and each command is
// printed.
import { execFile } from 'node:child_process'
import { appendFileSync, writeFileSync } from 'node:fs'
import { basename, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { systemRandom } from '../../broker/runtime/clock.ts'
import { LocalCluster } from '../../clients/launch/processes/cluster.ts'
import { layOutAnywhere, type NodeLayout } from '../../clients/launch/processes/layout.ts'

const CLI = fileURLToPath(new URL('../../build/bin/moldau.cjs', import.meta.url))
const COMMAND_LIMIT_MS = 180_000
/** The offsets topic has one replica, because the first node creates it before any other node exists. */
const SETTINGS = ['offsets.topic.replication.factor=1', 'moldau.log.level=info', 'moldau.http.listener=off']

export class GrowingCluster {
  readonly local: LocalCluster
  /** A line for each node that has ended by itself. */
  readonly failures: string[] = []
  readonly #directory: string
  readonly #clusterId = systemRandom.uuid()

  /** Writes the settings of `count` nodes, and starts none of them. */
  static async layOut(directory: string, count: number): Promise<GrowingCluster> {
    const nodes = await layOutAnywhere({ directory, brokers: count, set: SETTINGS })
    const servers = nodes.map(({ host, controllerPort }) => `${host}:${controllerPort}`).join()
    for (const { file, text } of nodes) {
      writeFileSync(
        file,
        text.replace(/^controller\.quorum\.voters=.*$/m, `controller.quorum.bootstrap.servers=${servers}`)
      )
    }
    return new GrowingCluster(
      directory,
      nodes.map(node => ({ ...node, set: [] }))
    )
  }

  private constructor(directory: string, nodes: readonly NodeLayout[]) {
    this.#directory = directory
    this.local = new LocalCluster({
      nodes,
      command: [process.execPath, CLI],
      onLine: (nodeId, line) => appendFileSync(join(directory, `node-${nodeId}.log`), `${line}\n`),
      onFailed: (nodeId, reason) => this.failures.push(`node ${nodeId} ended by itself: ${reason}`)
    })
  }

  /** Formats and starts a node. The first node is the only voter of a new cluster. */
  async start(nodeId: number): Promise<void> {
    const file = basename(this.local.layout[nodeId - 1]!.file)
    const quorum = nodeId === 1 ? '--standalone' : '--no-initial-controllers'
    await this.run(`format --config ${file} --cluster-id ${this.#clusterId} ${quorum}`)
    console.log(`  moldau start ${file}`)
    await this.local.process(nodeId).start()
  }

  /** Returns the output of a command. Rejects if the command fails. */
  async run(words: string): Promise<string> {
    console.log(`  moldau ${words}`)
    const bootstrap = this.local.places().map(({ host, port }) => `${host}:${port}`)
    const options = {
      cwd: this.#directory,
      env: { ...process.env, MOLDAU_BOOTSTRAP: bootstrap.join() },
      timeout: COMMAND_LIMIT_MS
    }
    return (await promisify(execFile)(process.execPath, [CLI, ...words.split(' ')], options)).stdout
  }

  async controller(): Promise<number> {
    const nodeId = await this.local.controller(COMMAND_LIMIT_MS)
    if (nodeId === null) throw new Error('no node knows the active controller')
    return nodeId
  }
}
