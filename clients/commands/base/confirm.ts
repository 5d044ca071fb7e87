// Asks before a command deletes something. Only a person at a terminal is asked, because a script cannot answer.
import { createInterface } from 'node:readline'
import { Option } from 'commander'
import { MoldauError } from '../../../protocol/failure.ts'
import { note, printable } from './print.ts'

export interface ConfirmFlags {
  readonly yes?: boolean
}

export interface Question {
  /** What would be lost, one line for each thing. */
  readonly lines: readonly string[]
  /** For example "Delete it from localhost:9092?". `clusterText` names the cluster. */
  readonly question: string
}

export function yesOption(): Option {
  return new Option('-y, --yes', 'do not prompt for confirmation')
}

export function canAsk(): boolean {
  return process.stdin.isTTY && process.stderr.isTTY
}

/** Throws unless the answer is yes. `prepare` is called only if there is somebody to ask, so a script sends no further
 *  requests and needs no further permissions. */
export async function confirm({ yes }: ConfirmFlags, prepare: () => Question | Promise<Question>): Promise<void> {
  if (yes || !canAsk()) return
  const { lines, question } = await prepare()
  for (const line of lines) note(line)
  if (/^y(es)?$/i.test(await answerTo(`${question} [y/N] `))) return
  throw new MoldauError('ERR_REQUEST_FAILED', 'nothing was changed')
}

/** The terminal stays in its line mode, in which Ctrl-C is a signal. The end of the input is an empty answer. */
async function answerTo(prompt: string): Promise<string> {
  process.stderr.write(printable(prompt))
  const terminal = createInterface({ input: process.stdin, terminal: false })
  try {
    for await (const line of terminal) return line.trim()
    process.stderr.write('\n')
    return ''
  } finally {
    terminal.close()
  }
}
