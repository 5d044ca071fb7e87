// Explains a violation. Prints the invariant, the time, the faults, the newest log lines, and the command with which
// the violation occurs again.

import { shrink } from './faults/shrink.ts'
import { type RunOptions, type RunResult, simulate } from './run.ts'
import { USUAL_CLIENTS } from './workloads/run-settings.ts'
import { type Fault, kindsOfRun, shownFault } from './world/fault-kinds.ts'
import { layoutOf } from './world/layout.ts'
import { mixOf } from './world/mirror-mix.ts'
import type { LogLine } from './world/node.ts'
import type { Struck } from './world/statistics.ts'

const LINES_SHOWN = 15

/** The options in the form that the command line accepts. */
interface Asked {
  readonly options: RunOptions
  readonly hours: number
}

export async function explain(
  result: RunResult,
  asked: Asked,
  tries: number,
  print: (line: string) => void
): Promise<void> {
  const { violation, atMs, drawn, seed } = result
  print(`  ${violation?.message}`)
  print(`  at ${seconds(atMs)} of the run with seed ${seed}; ${drawn.length} faults were drawn`)
  if (asked.options.hasMirror) print(`  the features of this seed: ${mixOf(seed).join(', ') || 'none'}`)
  let shortest = result
  const fails = async (faults: readonly Fault[]): Promise<boolean> => {
    const again = await simulate({ ...asked.options, faults })
    const isSame = again.violation?.invariant === violation?.invariant
    if (isSame) shortest = again
    return isSame
  }
  const before = result.faults.filter(each => each.atMs <= atMs)
  const shrunk = await shrink(before, fails, tries)
  print(tries === 0 ? '  the faults:' : `  the shortest list of faults that was found in ${shrunk.tries} more runs:`)
  const brokers = layoutOf(asked.options).nodes.length
  for (const each of shortest.struck) print(`    ${shownStruck(each, drawn, brokers)}`)
  if (shortest.struck.length === 0) print('    none: it fails without any fault')
  if (shortest !== result) print(`  then, at ${seconds(shortest.atMs)}: ${shortest.violation?.message}`)
  print('  the last log lines of the brokers:')
  for (const line of shortest.lines.slice(-LINES_SHOWN)) print(`    ${shownLine(line)}`)
  print(
    `  to run it again: ${commandFor(asked, shrunk.faults.length < result.faults.length ? shrunk.faults : null, drawn)}`
  )
}

/** Describes one fault. If the fault could not be applied to the node that the seed chose, it may have hit another
 *  node. */
function shownStruck({ kind, node, fromMs, toMs, fault }: Struck, drawn: readonly Fault[], brokers: number): string {
  const number = fault === undefined ? '' : ` (drawn as ${drawn.indexOf(fault)})`
  const end = Number.isFinite(toMs) ? `to ${seconds(toMs)}` : 'not over'
  const as = fault ?? { other: brokers, ms: 0, dice: 0 }
  return `${shownFault({ ...as, kind, node, atMs: fromMs }, brokers)}, ${end}${number}`
}

function shownLine({ atMs, nodeId, level, msg, fields }: LogLine): string {
  const said = JSON.stringify(fields)
  return `${seconds(atMs)} broker ${nodeId} ${level} ${msg} ${said.length > 300 ? `${said.slice(0, 300)}...` : said}`
}

/** Returns the command that repeats a run. If `faults` is null, the run uses all faults of the seed. */
export function commandFor(
  { options, hours }: Asked,
  faults: readonly Fault[] | null,
  drawn: readonly Fault[]
): string {
  const { seed, brokers, machines, features = [], kinds, everyMs, rest = 1, only, clients = USUAL_CLIENTS } = options
  const words = ['moldau sim', `--seed ${seed}`, `--hours ${hours}`]
  if (brokers !== 3) words.push(`--brokers ${brokers}`)
  if (options.hasMirror) words.push('--mirror')
  if (options.hasDisasters) words.push('--backup')
  if (options.hasLifecycle) words.push('--lifecycle')
  if (options.usesDefaults) words.push('--defaults')
  if (machines !== undefined) words.push(`--machines ${machines}`)
  if (features.length > 0) words.push(`--with ${features.join(',')}`)
  if (clients.join() !== USUAL_CLIENTS.join()) words.push(`--clients ${clients.join(',')}`)
  const possible = kindsOfRun(options)
  const isNone = kinds.length === 0 || faults?.length === 0
  if (isNone) words.push('--faults none')
  else if (!possible.every(kind => kinds.includes(kind))) words.push(`--faults ${kinds.join(',')}`)
  if (everyMs !== undefined) words.push(`--every ${everyMs / 1000}`)
  if (rest !== 1) words.push(`--rest ${rest}`)
  const numbers = faults === null ? only : faults.map(each => drawn.indexOf(each))
  if (!isNone && numbers !== undefined) words.push(`--only ${numbers.join(',')}`)
  return words.join(' ')
}

function seconds(ms: number): string {
  return `${(ms / 1000).toFixed(3)} s`
}
