// The interface of a suite, and the report of its checks. Each check has a time limit of its own. If a tool is missing,
// the check counts as skipped. After a failed check, the next one still runs.
import type { Tools } from '../../../scripts/kafka/tools.ts'
import { eventually } from '../../harness/waiting.ts'

/** One process of the broker or cluster that is tested. */
export interface Node {
  dataDirectory: string
  start(): Promise<void>
  stop(): Promise<void>
  kill(): Promise<void>
}

/** The broker or cluster that is tested. */
export interface Target {
  kind: 'moldau' | 'kafka' | 'given'
  bootstrap: string
  /** The addresses of the controller listeners. Undefined if they are not known. */
  controllers: string | undefined
  /** The data directory of the broker, for checks that read files. Undefined if it is not known. */
  dataDirectory: string | undefined
  /** The processes of the brokers. Empty if this program has not started them. */
  nodes: readonly Node[]
  /** An empty folder for the files of the suite. */
  scratch: string
  /** Kafka's command-line tools. Undefined if this machine does not have them. */
  tools: Tools | undefined
  /** True for the fast run. Each suite then runs once, and long suites run only in part. */
  fast: boolean
  /** A tag that is part of every topic name and group name. It is new in each run, so that a suite can run again on the
   *  same broker. */
  tag: string
}

export interface Suite {
  name: string
  /** The settings of the broker for this suite. */
  settings: Record<string, string>
  /** The number of brokers; 1 by default. */
  nodes?: number
  /** Clients reach moldau through a proxy that holds each response back for this time. */
  responseDelayMs?: number
  /** Why the suite leaves its cluster unhealthy. Without a reason, it ends with the checks of health.ts. */
  unhealthy?: string
  run(target: Target, checks: Checks): Promise<void>
}

export interface CheckOptions {
  limitMs?: number
}

/** Counts the checks of one suite and prints one line for each. */
export class Checks {
  readonly suite: string
  passed = 0
  failed = 0
  skipped = 0
  /** For the checks that have no limit of their own. */
  limitMs = 60_000
  readonly #only: string | undefined

  constructor(suite: string, only?: string) {
    this.suite = suite
    this.#only = only
  }

  /** Returns false if the command line leaves out this check. */
  wants(name: string): boolean {
    return this.#only === undefined || name.includes(this.#only)
  }

  /** Runs one check and returns whether it passed. */
  async check(name: string, body: () => Promise<unknown>, options: CheckOptions = {}): Promise<boolean> {
    if (!this.wants(name)) return true
    const limitMs = options.limitMs ?? this.limitMs
    const begin = performance.now()
    let timer: NodeJS.Timeout | undefined
    try {
      await Promise.race([
        body(),
        new Promise((_, reject) => {
          timer = setTimeout(() => reject(new Error(`not finished after ${limitMs} ms`)), limitMs)
        })
      ])
      this.pass(name, performance.now() - begin)
      return true
    } catch (cause) {
      this.fail(name, cause instanceof Error ? (cause.stack ?? cause.message) : String(cause))
      return false
    } finally {
      clearTimeout(timer)
    }
  }

  pass(name: string, ms?: number): void {
    this.passed++
    console.log(`ok      ${this.suite} > ${name}${ms === undefined ? '' : ` (${Math.round(ms)} ms)`}`)
  }

  fail(name: string, why: string): void {
    this.failed++
    console.log(`not ok  ${this.suite} > ${name}\n${why.replace(/^/gm, '        ').slice(0, 6000)}`)
  }

  /** Reports a check that says nothing about this target, on any machine. */
  notApplicable(name: string, why: string): void {
    console.log(`n/a     ${this.suite} > ${name}: ${why}`)
  }

  /** Reports that this machine cannot run a check. That fails the full run, see ../../missing-tools.ts. */
  skip(name: string, why: string): void {
    this.skipped++
    console.log(`skip    ${this.suite} > ${name}: ${why}`)
  }
}

/** Calls `ask` every 100 ms until it returns a value other than undefined. */
export async function until<T>(
  what: string,
  limitMs: number,
  ask: () => Promise<T | undefined> | T | undefined
): Promise<T> {
  return (await eventually(ask, answer => answer !== undefined, { what, limitMs, pauseMs: 100 })) as T
}
