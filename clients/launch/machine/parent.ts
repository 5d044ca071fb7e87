// The parent process of `moldau start --brokers`: starts and stops the brokers of this machine, and joins their logs,
// their readiness and their metrics. It never writes to a data directory, and sends no request to the cluster.

import { ANSWER_MS } from '../../../broker/http/parent.ts'
import { type Logger, readableLine } from '../../../broker/runtime/logger.ts'
import type { Starting } from '../../../broker/start.ts'
import { escapeControlsAsJson } from '../../../protocol/control-characters.ts'
import { MoldauError } from '../../../protocol/failure.ts'
import { freePort, freePorts, isFree } from '../processes/free-ports.ts'
import { Greeting } from './greeting.ts'
import { directoryOf } from './host.ts'
import { layoutOf, type PlannedBroker } from './layout.ts'
import { mergedMetrics } from './merged-metrics.ts'
import { Supervised } from './supervised.ts'

export async function runBrokers(o: Starting, count: number): Promise<void> {
  const { config, logger, sources } = o
  // The extra port is for the controller listener.
  const ports = await freePorts(1 + count * config.listeners.filter(each => each.port === 0).length)
  const layout = layoutOf(config, count, { directoryOf, freePort: () => ports.pop() as number })
  const http = `moldau.http.listener=${await httpListener(o, layout)}`
  const greeting = new Greeting(layout)
  const brokers: Supervised[] = layout.map(({ nodeId, settings }, index) => {
    const set = [...(sources.set ?? []), http, ...Object.entries(settings).map(entry => entry.join('='))]
    return new Supervised({
      nodeId,
      logger,
      command: [process.execPath, ...process.execArgv, process.argv[1] as string],
      onLine: line => forward(line, nodeId, logger),
      onPrinted: line => index === 0 && greeting.add(line),
      onLink(link) {
        link.on('settings', () => ({ ...sources, set }))
        link.on('readiness', () => readinessOf(brokers))
        link.on('metrics', () => metricsOf(brokers))
      }
    })
  })
  process.stderr.on('error', () => {})
  // A second Ctrl-C exits this process at once, so the brokers have to be killed on exit.
  process.on('exit', () => {
    for (const each of brokers) void each.process.kill()
  })
  try {
    const isReady = await Promise.race([startAll(brokers).then(() => true), o.ended.then(() => false)])
    if (isReady) greeting.print(o.readyLines)
    await o.ended
  } finally {
    await stopAll(brokers)
  }
  const failed = brokers.filter(each => each.exitCode).map(each => each.process.nodeId)
  if (failed.length > 0) throw new MoldauError('ERR_CLOSED', `broker ${failed.join(', ')} exited with an error`)
}

/** Chooses the HTTP port in the parent. If the first broker chose the port itself, it could take another broker's port,
 *  or a different port after each restart. */
async function httpListener({ config }: Starting, layout: readonly PlannedBroker[]): Promise<string> {
  const listener = config.get('moldau.http.listener')
  const [, host, wanted] = /^(.*):(\d+)$/.exec(listener) ?? []
  if (wanted === '0') return `${host}:${await freePort()}`
  if (wanted === undefined || config.isGiven('moldau.http.listener')) return listener
  let port = Number(wanted)
  while (layout.some(each => each.ports.includes(port)) || !(await isFree(port))) port++
  return `${host}:${port}`
}

/** Starts the first broker before the others, because the first broker locks the machine's directory. The last broker
 *  creates the topics of moldau.topics. */
async function startAll(brokers: readonly Supervised[]): Promise<void> {
  const start = (broker: Supervised): Promise<void> =>
    broker.start().catch((cause: Error) => {
      throw new MoldauError('ERR_CLOSED', `broker ${broker.process.nodeId}: ${cause.message}`)
    })
  for (const group of [brokers.slice(0, 1), brokers.slice(1, -1), brokers.slice(-1)])
    await Promise.all(group.map(start))
}

/** The first broker stops last, because the other brokers may need the first broker's controller for their controlled
 *  shutdown. */
async function stopAll(brokers: readonly Supervised[]): Promise<void> {
  for (const each of brokers) each.release()
  await Promise.all(brokers.slice(1).map(each => each.process.stop()))
  await brokers[0]?.process.stop()
}

async function readinessOf(brokers: readonly Supervised[]): Promise<string> {
  const reasons = await Promise.all(
    brokers.map(async ({ link, process: { nodeId, state } }) => {
      const readiness = state === 'running' ? await link?.ask('readiness', ANSWER_MS.readiness) : state
      return readiness === 'ready' ? [] : [`broker ${nodeId}: ${readiness ?? 'does not respond'}`]
    })
  )
  return reasons.flat().join('; ') || 'ready'
}

async function metricsOf(brokers: readonly Supervised[]): Promise<string[]> {
  const texts = brokers.map(async ({ link, process: { nodeId } }) => {
    const pieces = await link?.ask('metrics', ANSWER_MS.metrics)
    return { nodeId, text: pieces?.join('') ?? '' }
  })
  return mergedMetrics(await Promise.all(texts))
}

/** Adds the broker's id to a line of its log. Other output, such as a stack trace, becomes a log event. */
function forward(line: string, node: number, logger: Logger): void {
  let json: string
  try {
    json = JSON.stringify({ node, ...JSON.parse(line) })
  } catch {
    logger.warn({ node, line }, 'broker-process-output')
    return
  }
  process.stderr.write(process.stderr.isTTY ? readableLine(json) : `${escapeControlsAsJson(json)}\n`)
}
