// moldau mirror promote.

import { once } from 'node:events'
import type { Command } from 'commander'
import { someOf } from '../../../protocol/calls/mirror.ts'
import { isFailure, MoldauError } from '../../../protocol/failure.ts'
import { type Promotion, type PromotionOptions, promote } from '../../operations/mirror/promotion.ts'
import { mirrorCluster } from '../../operations/mirror/requests.ts'
import { partitionsOf } from '../../operations/mirror/status.ts'
import { differenceText, type Verification, verifyMirror } from '../../operations/mirror/verify.ts'
import { plural } from '../../operations/quantities.ts'
import type { Remote } from '../../operations/requests/remote.ts'
import { type ConfirmFlags, confirm, yesOption } from '../base/confirm.ts'
import { clusterText } from '../base/connection-flags.ts'
import { interrupts } from '../base/interrupt.ts'
import { note, printable, printJson, printLine } from '../base/print.ts'
import { parsed } from '../base/record-flags.ts'
import { parseDuration } from '../base/waiting.ts'
import { chosenTopics, type TargetFlags, targetOf, withTarget, withTargetRemote, withTopics } from './target.ts'

interface Flags extends TargetFlags, ConfirmFlags {
  readonly topics?: string
  readonly now?: boolean
  readonly quietFor?: number
  readonly timeout?: number
}

type Compared = Pick<Verification, 'differences' | 'unchecked'>

/** A cause of waiting is printed again after this time, with its new figures. */
const REPEAT_MS = 10_000

const HELP = `
Stop the source's producers and consumers first. The command waits until the
source is idle and all records and offsets have arrived; until then, Ctrl-C
leaves the mirror running. It lists what 'moldau mirror verify --quick' finds,
and then prompts on a terminal. A promotion cannot be undone.

Examples:
  moldau mirror promote old
  moldau mirror promote old --topics orders,invoices
  moldau mirror promote standby --now`

export function definePromote(command: Command): void {
  const quietFor = command.createOption('--quiet-for <TIME>', 'how long the source must be idle (default: 2s)')
  withTopics(withTarget(command))
    .description('Stop mirroring, and make the topics writable.')
    .argument('<MIRROR>')
    .option('--now', 'do not wait for the source, and report what may be missing')
    .addOption(quietFor.argParser(parsed('--quiet-for', parseDuration)).conflicts('now'))
    .option('--timeout <TIME>', 'give up after this time (default: 10m)', parsed('--timeout', parseDuration))
    .addOption(yesOption())
    .addHelpText('after', HELP)
    .action(run)
}

async function run(name: string, flags: Flags): Promise<void> {
  // After a disaster, a broker that hangs must not hold up the promotion for long.
  const limits = flags.now ? { requestTimeoutMs: 5000 } : {}
  const promotion = await withTargetRemote(flags, remote => carryOut(remote, name, flags), limits)
  if (flags.output === 'json') return printJson(promotion)
  const { isChanged, status } = promotion
  const closed = partitionsOf(status).filter(each => each.state !== 'open')
  const open = `${plural(status.topics.length, 'topic')} ${status.topics.length === 1 ? 'is' : 'are'} open for writing`
  const subject = `${flags.topics === undefined ? '' : `${someOf(status.topics.map(each => each.name))} of `}mirror ${name}`
  printLine(isChanged ? `promoted ${subject}: ${open}` : `${subject} was promoted before: ${open}`)
  if (closed.length > 0)
    printLine(
      `these open as soon as they have a leader: ${someOf(closed.map(each => `${each.topic}-${each.partition}`))}`
    )
}

async function carryOut(remote: Remote, name: string, flags: Flags): Promise<Promotion & Compared> {
  const topics = await chosenTopics(remote, name, flags.topics)
  const say = flags.output === 'json' ? note : printLine
  const interrupt = interrupts()
  const interrupted = once(interrupt.signal, 'abort').then(() => remote.close())
  const beforeOpening: PromotionOptions['beforeOpening'] = async ({ risks, warnings }, { topics }) => {
    if (topics.length === 0 && !flags.now)
      throw new MoldauError(
        'ERR_REQUEST_FAILED',
        `mirror ${name} has no topics; check its pattern, and the permissions of the source's user`
      )
    if (risks.length > 0) say('what may be missing:')
    for (const each of risks) say(`  ${printable(each)}`)
    for (const each of warnings) say(`warning: ${printable(each)}`)
    const question = `Promote ${name} in ${clusterText(remote, targetOf(flags))} without waiting for the source?`
    if (flags.now) await Promise.race([confirm(flags, () => ({ lines: [], question })), interrupted])
  }
  let compared: Compared = { differences: [], unchecked: [] }
  const compare = async (): Promise<void> => {
    const { differences, unchecked } = await verifyMirror(remote, name, { topics, isQuick: true }).catch(
      (error): Compared => {
        if (!isFailure(error) || interrupt.signal.aborted) throw error
        return { differences: [], unchecked: [`groups, settings and permissions: ${error.message}`] }
      }
    )
    compared = { differences, unchecked }
    for (const each of differences) say(`difference in ${printable(differenceText(each))}`)
    for (const each of unchecked) say(`not compared: ${printable(each)}`)
    const question = `Promote with ${plural(differences.length, 'difference')}?`
    if (differences.length > 0) await Promise.race([confirm(flags, () => ({ lines: [], question })), interrupted])
  }
  try {
    const promotion = await promote(mirrorCluster(remote), name, {
      topics,
      compare,
      isForced: flags.now === true,
      ...(flags.quietFor !== undefined && { quietForMs: flags.quietFor }),
      ...(flags.timeout !== undefined && { timeoutMs: flags.timeout }),
      signal: interrupt.signal,
      onWait: waitNotes(),
      beforeOpening
    })
    return { ...promotion, ...compared }
  } catch (error) {
    if (interrupt.exitCode === null || !isFailure(error)) throw error
    note(`moldau: ${error.message}`)
    process.exit(interrupt.exitCode)
  }
}

function waitNotes(): (reason: string, cause: string) => void {
  const notedMs = new Map<string, number>()
  return (reason, cause) => {
    if (performance.now() - (notedMs.get(cause) ?? -REPEAT_MS) < REPEAT_MS) return
    notedMs.set(cause, performance.now())
    note(`moldau: waiting: ${printable(reason)}`)
  }
}
