// The broker's logger. Writes one line for each event to standard error, with the event's name as message and its data
// as fields. Changes of state are logged, single requests are not. The lines are JSON, or shorter text on a terminal.
// Only this file uses pino; all other files import the type `Logger` from here.
import pino from 'pino'
import { escapeControlsAsJson } from '../../protocol/control-characters.ts'
import { isBug } from '../../protocol/failure.ts'
import type { LogEvent } from './log-events.ts'

type WriteEvent = (...line: [event: LogEvent] | [fields: object, event: LogEvent]) => void

export interface Logger extends Pick<pino.Logger, 'level' | 'isLevelEnabled' | 'debug'> {
  readonly info: WriteEvent
  readonly warn: WriteEvent
  readonly error: WriteEvent
  readonly fatal: WriteEvent
  child(fields: object): Logger
}

export type LogLevel = pino.LevelWithSilent

export interface LogOptions {
  readonly level: LogLevel
  /** Destination; by default standard error with synchronous writes, so that a line survives a crash. */
  readonly to?: { write(line: string): unknown }
  /** If true, the logger writes human-readable lines instead of JSON. */
  readonly readable?: boolean
}

/** The child loggers of each root logger, so that their level can be changed together. */
const families = new WeakMap<Logger, Set<WeakRef<Logger>>>()

/** Changes the level of the logger and all its present and future children. */
export function setLogLevel(logger: Logger, level: LogLevel): void {
  logger.level = level
  for (const reference of families.get(logger) ?? []) {
    const child = reference.deref()
    if (child !== undefined) child.level = level
  }
}

export function createLogger({ level, to, readable = false }: LogOptions): Logger {
  const end = to ?? pino.destination({ dest: 2, sync: true })
  const family = new Set<WeakRef<Logger>>()
  const options: pino.LoggerOptions = {
    level,
    onChild: child => family.add(new WeakRef(child as Logger)),
    base: null,
    hooks: { streamWrite: escapeControlsAsJson },
    timestamp: pino.stdTimeFunctions.isoTime,
    formatters: { level: label => ({ level: label }) },
    serializers: { error: errorOnOneLine, err: errorOnOneLine }
  }
  const logger = pino(options, readable ? { write: (line: string) => void end.write(readableLine(line)) } : end)
  families.set(logger, family)
  return logger
}

/** Expected failures are logged with their code and message. The stack trace is logged only for bugs. */
function errorOnOneLine(error: unknown): unknown {
  if (!(error instanceof Error)) return error
  const code = (error as Error & { code?: string }).code
  const cause = error.cause instanceof Error ? error.cause.message : undefined
  const parts = { ...(code === undefined ? {} : { code }), message: error.message }
  if (isBug(error)) return { ...parts, stack: error.stack }
  return { ...parts, ...(cause === undefined ? {} : { cause }) }
}

/** Formats a JSON line like this: `12:01:02.345 warn  topic created topic=orders partitions=3` */
export function readableLine(json: string): string {
  const { time, level, msg, ...fields } = JSON.parse(json) as Record<string, unknown>
  const words = [String(time).slice(11, 23), String(level).padEnd(5), String(msg ?? '')]
  for (const [name, value] of Object.entries(fields)) words.push(`${name}=${shown(value)}`)
  // Clients choose names, and a terminal would act on control characters in them.
  const line = escapeControlsAsJson(words.join(' ')).replaceAll('\n', '\\u000a')
  return `${line}\n`
}

function shown(value: unknown): string {
  if (typeof value === 'string') return /[\s"=]/.test(value) || value === '' ? JSON.stringify(value) : value
  return value !== null && typeof value === 'object' ? JSON.stringify(value) : String(value)
}
