// `moldau start`: runs a broker in this process. Prints the broker's address, its data directory and commands to try.
// The first Ctrl-C or SIGTERM stops the broker cleanly; a second signal ends the process at once.

import { hostname } from 'node:os'
import { setTimeout as pause } from 'node:timers/promises'
import { isFailure } from '../protocol/failure.ts'
import type { Broker, Outside } from './broker.ts'
import type { BrokerConfig } from './config/config.ts'
import type { Arguments } from './config/sources/sources.ts'
import { loadStartSettings } from './config/start-settings.ts'
import { Monitoring, type OpenHttp } from './http/monitoring.ts'
import type { ParentLink } from './http/parent.ts'
import type { AddRoutes } from './http/server.ts'
import { recordLags } from './metrics/lag-recorder.ts'
import { hostGateway } from './net/host-gateway.ts'
import { openLocalConsole, USUAL_PORT } from './net/local-console.ts'
import { keepingAlive, processClock, systemClock } from './runtime/clock.ts'
import { keepHeapHeadroom, keepQuietHeapSmall } from './runtime/heap-headroom.ts'
import { createLogger, type Logger, setLogLevel } from './runtime/logger.ts'
import { LoopTurns } from './runtime/loop-turns.ts'
import { onEndSignals } from './runtime/signals.ts'
import { enforceThreadHeaps } from './runtime/thread.ts'
import { keepSecretsOutOfReports } from './security/crash-reports.ts'
import { addressHelp, greetingOf, shownHost } from './startup/greeting.ts'

/** How long a failed broker may take to stop. */
const GIVE_UP_MS = 5000
/** How long a start may wait for other nodes after the broker was asked to stop. A registration that is cut short can
 *  cost the broker its eligibility to lead. */
const CANCEL_AFTER_MS = 1500
/** How long a cancelled start may continue to open logs. A recovery that is cut short is repeated. */
const CANCELLED_MS = 20_000

export interface StartOptions {
  /** If true, the broker stops when its parent process has ended. The broker detects the parent's exit when the IPC
   *  channel closes. */
  readonly withParent?: boolean
  /** Lines to print when the broker is ready. Programs that start Apache Kafka often wait for certain lines in Kafka's
   *  output. If moldau prints the same lines, these programs can start moldau instead. */
  readonly readyLines?: readonly string[]
  /** Adds the routes of the console to the HTTP server. */
  readonly addRoutes?: AddRoutes
  /** Runs before the broker opens its directories. */
  readonly prepare?: (config: BrokerConfig) => Promise<void>
  /** Set if this broker is one of several under a parent process (moldau.brokers). */
  readonly parent?: ParentLink
  /**
   * Lets the caller run something else in place of a broker. The function returns null if this process should run a
   * broker itself. Otherwise it returns a promise, and the process ends when that promise settles.
   */
  readonly runInstead?: (starting: Starting) => Promise<void> | null
}

export interface Starting {
  readonly sources: Arguments
  readonly config: BrokerConfig
  readonly logger: Logger
  readonly readyLines: readonly string[]
  /** Resolves with null when the process is asked to stop, or with the error that was passed to `end`. */
  readonly ended: Promise<Error | null>
  readonly end: (why: Error | null) => void
}

export async function start(sources: Arguments, options: StartOptions = {}): Promise<void> {
  const { withParent = false, readyLines = [], parent } = options
  const { config, warnings } = await loadStartSettings({ ...sources, env: process.env })
  const logger = createLogger({ level: config.get('moldau.log.level'), readable: process.stderr.isTTY === true })
  config.onChange(changed => {
    if (changed.has('moldau.log.level')) setLogLevel(logger, config.get('moldau.log.level'))
  })
  // Ignore write errors: the program that reads the output may have exited, and the broker continues without it.
  process.stdout.on('error', () => {})
  // Under a parent process, skip the warnings, because the parent has already logged them.
  for (const warning of parent ? [] : warnings) logger.warn({ warning }, 'settings')
  keepSecretsOutOfReports(config, logger)

  let end: (why: Error | null) => void = () => {}
  const ended = new Promise<Error | null>(resolve => {
    end = resolve
  })
  endOnSignals(logger, () => end(null), parent === undefined)
  if (withParent) endWithParent(logger, () => end(null))
  await options.prepare?.(config)
  const starting = { sources, config, logger, readyLines, ended, end }
  await (options.runInstead?.(starting) ?? runBroker(starting, options))
  process.stdout.write('moldau has stopped\n')
  // Everything is finished. Without this call, an open handle could keep the process alive.
  process.exit(0)
}

async function runBroker(
  { config, logger, readyLines, ended, end }: Starting,
  { addRoutes = () => false, parent }: StartOptions
): Promise<void> {
  keepHeapHeadroom()
  const turns = new LoopTurns()
  turns.start()
  const { startBroker } = await import('./broker.ts')
  const monitoring = new Monitoring({ config, clock: systemClock, turns, addRoutes, logger, parent })
  const gateway = hostGateway()
  try {
    const onListening = (outside: Outside): void => monitoring.begin(outside)
    const cancelled = ended.then(() => pause(CANCEL_AFTER_MS))
    const options = {
      config,
      logger,
      hostGateway: gateway,
      onFatal: end,
      onListening,
      cancelled,
      guardsDirectory: true
    }
    // A starting broker may have no open socket.
    const starting = startBroker({ ...options, clock: processClock })
    const broker = await unlessCancelled(keepingAlive(starting), cancelled, ended)
    if (broker === null) return leaveUnready(await ended, logger)
    const container = gateway === null ? null : hostname()
    process.stdout.write(
      greetingOf(broker, config, process.env, container) + (gateway === null ? '' : addressHelp(config))
    )
    for (const line of readyLines) process.stdout.write(`${line}\n`)
    const http = await monitoring.brokerStarted()
    if (http !== null) await announceHttp(http, broker, config)
    const schemas = await monitoring.registryAddress()
    if (schemas !== null)
      process.stdout.write(`  schemas ${schemas.scheme}://${shownHost(schemas.host)}:${schemas.port}\n`)
    keepQuietHeapSmall()
    enforceThreadHeaps()
    const lags = recordLags(broker.services)
    const why = await ended
    lags.cancel()
    if (why !== null) {
      await giveUp(broker, logger)
      throw why
    }
    await keepingAlive(broker.stop())
  } finally {
    // The HTTP server is closed last, so that probes can see that the broker stops.
    await monitoring.close()
  }
}

async function announceHttp(http: OpenHttp, broker: Broker, config: BrokerConfig): Promise<void> {
  const address = `${http.scheme}://${shownHost(http.host)}:${http.port}`
  const isDefault = !config.isGiven('moldau.http.listener') && http.scheme === 'http' && http.host === 'localhost'
  const isUsual = http.hasMore && isDefault && broker.listeners.some(each => each.port === USUAL_PORT)
  const local = isUsual ? await openLocalConsole(() => [http.port]) : null
  process.stdout.write(`${http.hasMore ? `  console ${local ?? address}\n` : ''}  http    ${address}/readyz\n`)
}

/** Null if the broker has stopped before it was ready, or if it takes too long for that. */
async function unlessCancelled(
  starting: Promise<Broker>,
  cancelled: Promise<void>,
  ended: Promise<Error | null>
): Promise<Broker | null> {
  const isInTime = await Promise.race([starting.then(() => true), cancelled.then(() => false)])
  if (isInTime) return await starting
  const stopped = starting.catch(error => (isFailure(error, 'ERR_CLOSED') ? null : Promise.reject(error)))
  return await Promise.race([stopped, pause((await ended) === null ? CANCELLED_MS : 0).then(() => null)])
}

function leaveUnready(why: Error | null, logger: Logger): never {
  if (why !== null) throw why
  logger.info('stopped-before-ready')
  process.stdout.write('moldau has stopped\n')
  process.exit(0)
}

/** Stops a failing broker as far as possible within a time limit. */
async function giveUp(broker: Broker, logger: Logger): Promise<void> {
  const stopped = broker.stop().catch(error => logger.error({ error }, 'stop-failed'))
  const late = new Promise(resolve => systemClock.after(GIVE_UP_MS, () => resolve(null)))
  await keepingAlive(Promise.race([stopped, late]))
}

/** Stops the broker when its parent process has ended. The stop has a time limit, because no process is left that would
 *  kill a hanging broker. */
function endWithParent(logger: Logger, end: () => void): void {
  const onGone = (): void => {
    logger.info('parent-gone')
    setTimeout(() => process.exit(1), GIVE_UP_MS).unref()
    end()
  }
  if (process.connected === false) onGone()
  else process.on('disconnect', onGone)
}

/**
 * A broker under a parent process ignores a second signal. The broker can get two signals for one stop, because systemd
 * sends SIGTERM to both the parent and the broker.
 */
function endOnSignals(logger: Logger, end: () => void, exitsAtSecond: boolean): void {
  let asked = false
  onEndSignals(process, ['SIGINT', 'SIGTERM'], (code, name) => {
    if (asked && exitsAtSecond) process.exit(code)
    asked = true
    logger.info({ signal: name }, 'stopping')
    end()
  })
}
