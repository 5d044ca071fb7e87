// `moldau dev`: a cluster of real brokers on this machine, to try out failures. Ctrl-C stops all brokers cleanly, and a
// second Ctrl-C ends them at once. If a broker cannot start, the command ends with that broker's error.

import { existsSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { createInterface } from 'node:readline'
import { openLocalConsole, USUAL_PORT } from '../../../broker/net/local-console.ts'
import { onEndSignals } from '../../../broker/runtime/signals.ts'
import { MoldauError } from '../../../protocol/failure.ts'
import { Latch } from '../../cluster/waiting.ts'
import { printable } from '../../commands/base/print.ts'
import { Remote } from '../../operations/requests/remote.ts'
import type { LocalApply } from '../local-apply.ts'
import { LocalCluster } from '../processes/cluster.ts'
import { layOut, type NodeLayout } from '../processes/layout.ts'
import { BrokerLog } from './broker-log.ts'
import { Orders } from './command-queue.ts'
import { parseCommand } from './commands.ts'
import { greet } from './greeting.ts'
import { holdDirectory } from './lock.ts'
import { nodeName, say } from './output.ts'
import { type SecuredCluster, secureCluster } from './secure.ts'

export interface DevOptions {
  readonly brokers: number
  readonly data: string
  readonly port: number | null
  readonly set: readonly string[]
  readonly secure?: boolean
  /** The path of a file of `moldau apply`. */
  readonly apply?: string
  /** The command line of a broker. */
  readonly command: readonly string[]
}

/** Runs the cluster. Resolves when it has stopped. */
export async function dev(options: DevOptions): Promise<void> {
  const { brokers, data, port, set, secure = false } = options
  // The nodes inherit it. As a --set, it would count against a rollback.
  process.env.MOLDAU_DISK_SHARED ??= 'true'
  const secrets = join(data, 'secrets')
  if (!secure && existsSync(secrets)) {
    const advice = 'start it with --secure, or use another --data directory'
    throw new MoldauError('ERR_WRONG_DIRECTORY', `directory ${resolve(data)}: it contains a secured cluster; ${advice}`)
  }
  const apply =
    options.apply === undefined ? null : (await import('../local-apply.ts')).prepareApply(options.apply, '--apply')
  let release = async (): Promise<void> => {}
  const hold = async (directory: string) => {
    release = (await holdDirectory(directory)).release
  }
  const takenPorts: number[] = []
  const onTaken = (taken: number) => takenPorts.push(taken)
  try {
    const nodes = await layOut({ directory: data, brokers, port, set, secure, withConsole: true, hold, onTaken })
    const secured = secure ? await secureCluster(nodes, secrets) : null
    await run(secured?.nodes ?? nodes, secured, apply, takenPorts, options)
  } finally {
    await release()
  }
  say('has stopped')
  process.exit(0)
}

async function run(
  nodes: readonly NodeLayout[],
  secured: SecuredCluster | null,
  apply: LocalApply | null,
  takenPorts: readonly number[],
  options: DevOptions
): Promise<void> {
  const log = new BrokerLog(options.data, process.stderr)
  let isReady = false
  let fail: (reason: string) => void = () => {}
  const failed = new Promise<never>((_, reject) => {
    fail = reason => reject(new MoldauError('ERR_CLOSED', reason))
  })
  const cluster = new LocalCluster({
    nodes,
    command: options.command,
    network: secured?.network,
    onLine: (nodeId, line) => log.add(nodeId, line),
    onFailed: (nodeId, reason) => {
      if (!isReady) return fail(`node ${nodeId}: ${reason}`)
      say(`${nodeName(nodeId)} has failed: ${reason}`)
    }
  })
  const consoleUrl = await openConsole(cluster)
  const orders = new Orders(cluster)
  const ended = endOnSignals(cluster)
  const startedAt = performance.now()
  try {
    const started = cluster.start()
    const prepared = started.then(async () => {
      const isInSync = await cluster.inSync()
      if (apply !== null) await applyTo(nodes, secured, apply)
      return isInSync
    })
    const outcome = await Promise.race([prepared, failed, ended.opened.then(() => 'asked' as const)])
    if (outcome !== 'asked') {
      isReady = true
      const tookMs = performance.now() - startedAt
      greet(cluster, { ...options, secured, takenPorts, consoleUrl, logFile: log.path, tookMs })
      if (!outcome) say('has replicas that are not in sync yet; status shows more')
      listen(orders, () => ended.open())
    }
    log.release()
    await ended.opened
    orders.end()
    say('stopping')
    await Promise.all([cluster.stop(), started.catch(() => {})])
  } catch (error) {
    log.release()
    await cluster.kill()
    throw error
  }
}

async function applyTo(nodes: readonly NodeLayout[], secured: SecuredCluster | null, apply: LocalApply): Promise<void> {
  const addresses = nodes.map(({ host, port, brokerPort }) => ({ host, port: brokerPort ?? port }))
  const remote = await Remote.connect({ addresses, ...(secured && { network: secured.network }) })
  const target = { brokers: nodes.length, administrator: secured?.administrator.name }
  await remote.closingAfter(() => apply(remote, target, line => say(printable(line))))
}

async function openConsole(cluster: LocalCluster): Promise<string | null> {
  const [first] = cluster.layout
  if (first?.port !== USUAL_PORT || !first.consolePort) return null
  return await openLocalConsole(() => cluster.places().flatMap(each => each.consolePort ?? []))
}

function endOnSignals(cluster: LocalCluster): Latch {
  const ending = new Latch()
  onEndSignals(process, ['SIGINT', 'SIGTERM', 'SIGHUP'], code => {
    if (!ending.isOpen) return ending.open()
    say('exits immediately')
    void cluster.kill().then(() => process.exit(code))
  })
  return ending
}

/** Reads one command per line. Without a terminal the cluster runs until it is stopped. */
function listen(orders: Orders, quit: () => void): void {
  process.stdin.on('error', () => {})
  createInterface({ input: process.stdin }).on('line', line => {
    const command = parseCommand(line)
    if (command.verb === 'quit') return quit()
    orders.take(command)
  })
}
