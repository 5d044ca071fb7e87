// The two builds that are compared, and the commands, HTTP routes and libraries of each.
import { createRequire } from 'node:module'
import { join } from 'node:path'
import { ServerProcess } from '../../../scripts/harness/server-process.ts'
import { type Outcome, run } from '../../../scripts/kafka/process.ts'
import { setFlags } from '../../../scripts/program.ts'
import { freePorts } from '../../harness/ports.ts'
import type { Entries } from '../../releases/package.ts'
import { folderOf, NEWEST_RELEASE, RELEASES, repository } from '../frame/cache.ts'
import { until } from '../frame/suite.ts'

const CHOICE = process.env.MOLDAU_COMPARE || `${NEWEST_RELEASE},${repository}`
/** Each is the last release, or the folder of a built checkout. */
export const [EARLIER = '', LATER = repository] = CHOICE.split(',')

export const SMALL_TOPICS = {
  'offsets.topic.num.partitions': 1,
  'transaction.state.log.num.partitions': 1,
  'share.coordinator.state.topic.num.partitions': 1
}
const SETTINGS = {
  ...SMALL_TOPICS,
  'group.initial.rebalance.delay.ms': 0,
  'group.share.assignment.interval.ms': 0,
  // The results must not depend on whether retention has run.
  'log.initial.task.delay.ms': 3_600_000
}

export const checkoutOf = (name: string): string => (name === NEWEST_RELEASE ? folderOf(RELEASES[name]) : name)
export const commandOf = (name: string): string => join(checkoutOf(name), 'build/bin/moldau.cjs')

/** A broker process, and the clients of the same build. */
export class Build {
  readonly bootstrap: string
  readonly url: string
  readonly #name: string
  readonly #process: ServerProcess

  private constructor(name: string, directory: string, [port, httpPort]: readonly number[]) {
    this.#name = name
    this.bootstrap = `127.0.0.1:${port}`
    this.url = `http://127.0.0.1:${httpPort}`
    const listeners = { listeners: `PLAINTEXT://${this.bootstrap}`, 'moldau.http.listener': `127.0.0.1:${httpPort}` }
    const settings = Object.entries({ ...SETTINGS, ...listeners, 'log.dirs': directory })
    const command = [process.execPath, commandOf(name), 'start', ...setFlags(settings.map(each => each.join('=')))]
    this.#process = new ServerProcess(command, { output: `${directory}.out` })
  }

  static async start(name: string, directory: string): Promise<Build> {
    const build = new Build(name, directory, await freePorts(2))
    await until(`${name} is ready`, 60_000, () => build.#process.hasPrinted(/ready on/) || undefined)
    return build
  }

  /** Loads the package by its name, as an application does. */
  load<Name extends keyof Entries>(entry: Name): Entries[Name] {
    return createRequire(join(checkoutOf(this.#name), 'package.json'))(entry)
  }

  command(line: string, input = ''): Promise<Outcome> {
    const env = { MOLDAU_BOOTSTRAP: this.bootstrap, TZ: 'UTC' }
    return run(process.execPath, [commandOf(this.#name), ...line.split(' ')], { input, env })
  }

  async stop(): Promise<void> {
    await this.#process.end('SIGTERM')
  }
}
