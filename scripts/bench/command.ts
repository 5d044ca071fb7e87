// Runs a benchmark: its help and options, the order of its rounds, and its progress.
import { failWith, helpOf, type Options, parse, type Values } from './options.ts'

export interface Benchmark<T extends Options> {
  /** The parts of `--help` before and after the options. */
  readonly usage: string
  readonly notes: string
  readonly options: T
  readonly needsLinux?: boolean
  readonly takesPositionals?: boolean
  /** Resolves with the exit status. */
  readonly run: (values: Values<T>, positionals: string[]) => Promise<number>
}

/** Returns a function that takes the arguments of the command line, and resolves with the exit status. */
export function command<T extends Options>(benchmark: Benchmark<T>): (args: string[]) => Promise<number> {
  const { usage, notes, options, needsLinux, takesPositionals = false, run } = benchmark
  return async args => {
    if (args.includes('--help') || args.includes('-h')) {
      console.log([usage, helpOf(options), notes].join('\n\n'))
      return 0
    }
    const { values, positionals } = parse(args, options, takesPositionals)
    if (needsLinux && process.platform !== 'linux') failWith('this benchmark needs Linux')
    return await run(values, positionals)
  }
}

/** Yields each candidate in each round, in the order A B B A. So a slow phase of the machine affects all candidates,
 *  and none always comes first. Rounds begin with 1. */
export function* inRounds<T>(
  rounds: number,
  candidates: readonly T[],
  nameOf: (candidate: T) => string
): Iterable<[candidate: T, round: number]> {
  for (let round = 1; round <= rounds; round++) {
    for (const candidate of round % 2 === 1 ? candidates : candidates.toReversed()) {
      progress(`${nameOf(candidate)}, round ${round} of ${rounds}`)
      yield [candidate, round]
    }
  }
}

const isShown = process.stderr.isTTY
const startedMs = performance.now()
export const elapsed = (): string => `${Math.round((performance.now() - startedMs) / 1000)} s`

/** Shows the progress. On a terminal, a single line is updated. Otherwise a line is printed when a row is done. */
export function progress(text: string): void {
  if (isShown) process.stderr.write(`\r\x1b[K${elapsed()}: ${text}`)
}

/** Prints a line that replaces the progress, and stays. */
export function announce(text: string): void {
  console.error(`${isShown ? '\r\x1b[K' : ''}${elapsed()}: ${text}`)
}
