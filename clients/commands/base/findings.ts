// What `moldau doctor` and `moldau cluster` share: how long they wait for a node, and how they print findings.
import type { Command } from 'commander'
import colors from 'picocolors'
import { refusesPriority } from '../../../broker/net/tls.ts'
import { DOCTOR_CLIENT_ID } from '../../../protocol/constants.ts'
import { isFailure, MoldauError } from '../../../protocol/failure.ts'
import { hasExpired, RENEWAL_ADVICE } from '../../operations/checks/expiry.ts'
import type { Finding } from '../../operations/checks/finding.ts'
import { SILENCE_MS } from '../../operations/checks/survey.ts'
import { NoBrokerError, type Remote } from '../../operations/requests/remote.ts'
import { type ConnectionFlags, withRemote } from './connection-flags.ts'
import { printable } from './print.ts'
import { parseDuration } from './waiting.ts'

export interface PatienceFlags {
  readonly patience?: string
}

// If the environment variable CI is set, picocolors adds colours even to piped output. The colours would break scripts
// that match the lines.
const pc = colors.createColors(colors.isColorSupported && process.stdout.isTTY === true)
const MARKS = { ok: pc.green('ok      '), warning: pc.yellow('warning '), problem: pc.red('problem ') }

export function withPatience(command: Command): Command {
  return command.option(
    '--patience <TIME>',
    'how long to wait for a node to respond; raise it on slow networks (default: 1s)'
  )
}

/** Like `withRemote`, with short timeouts, so that a broker that hangs does not hold up the report. */
export async function withImpatientRemote<T>(
  flags: ConnectionFlags & PatienceFlags,
  action: (remote: Remote, silenceMs: number) => Promise<T>
): Promise<T> {
  const silenceMs = flags.patience === undefined ? SILENCE_MS : parseDuration(flags.patience)
  if (silenceMs <= 0) throw new MoldauError('ERR_USAGE', '--patience must be more than 0')
  // Without a bootstrap broker there is no report at all, so it gets more time.
  const limits = { requestTimeoutMs: 5 * silenceMs, apiTimeoutMs: 2000, silenceMs: 1.4 * silenceMs }
  const run = (remote: Remote) => action(remote, silenceMs)
  return await withRemote(flags, run, { ...limits, clientId: DOCTOR_CLIENT_ID })
    .catch(error => (refusesPriority(error) ? withRemote(flags, run, limits) : Promise.reject(error)))
    .catch(withAdvice)
}

function withAdvice(error: unknown): never {
  if (isFailure(error) && hasExpired(error)) throw new MoldauError(error.code, `${error.message}; ${RENEWAL_ADVICE}`)
  const isSilent = error instanceof NoBrokerError && error.listeners.at(-1) === 'silent'
  throw isSilent ? error.withAdvice('name other brokers with -b, or wait longer with --patience 10s') : error
}

export function printFinding({ level, text, advice }: Finding): void {
  process.stdout.write(`${MARKS[level]}${printable(text)}\n`)
  if (advice !== undefined) process.stdout.write(`        ${pc.dim('->')} ${printable(advice)}\n`)
}
