// Finds the places in compiled code where a small bug can be planted, and chooses some of them by a seed. Works on the
// lines that the compiler writes: it puts each statement on a line of its own, and spaces around each operator.
import { createHash } from 'node:crypto'

/** One small bug. */
export interface Mutant {
  /** Depends on the file's name and the text of the line, so that it stays the same when other lines change. */
  readonly id: string
  readonly file: string
  /** Counted from 1. */
  readonly line: number
  /** The position in the file of the text that `replacement` replaces. */
  readonly start: number
  readonly end: number
  readonly replacement: string
}

const REPLACEMENTS: Readonly<Record<string, string>> = {
  '<': '<=',
  '<=': '<',
  '>': '>=',
  '>=': '>',
  '===': '!==',
  '!==': '===',
  '&&': '||',
  '||': '&&',
  '+ 1': '+ 0',
  '- 1': '- 0'
}
const OPERATOR = /(?<= )(?:(?:[<>]=?|[=!]==|&&|\|\|)(?= |$)|[+-] 1(?![\w.]))/g
/** A call, an assignment, or a jump without a value. */
const STATEMENT = /^(?:(?:await |void )?[a-z][\w.#?[\]]*(?:\(.*\)| [-+?]*= .*|\+\+|--)|return|continue);$/
const TEXT_OR_COMMENT = /'(?:\\.|[^'\\])*'|"(?:\\.|[^"\\])*"|`[^`]*`|\/\/.*|^\s*\/?\*.*/g
/** Weakening an assertion changes nothing in a correct program. */
const ASSERTION = /^(assert|super)\b/

export function mutantsOf(file: string, text: string): Mutant[] {
  const mutants: Mutant[] = []
  const repeats = new Map<string, number>()
  let lineStart = 0
  let beginsStatement = true
  for (const [index, line] of text.split('\n').entries()) {
    const code = line.replace(TEXT_OR_COMMENT, found => ' '.repeat(found.length))
    const statement = code.trim()
    const add = (column: number, length: number, replacement: string): void => {
      const key = `${file} ${line.trim()} ${replacement}`
      repeats.set(key, (repeats.get(key) ?? 0) + 1)
      const id = hashOf(`${key} ${repeats.get(key)}`)
      const start = lineStart + column
      mutants.push({ id, file, line: index + 1, start, end: start + length, replacement })
    }
    if (statement !== '' && !ASSERTION.test(statement)) {
      for (const found of code.matchAll(OPERATOR)) add(found.index, found[0].length, REPLACEMENTS[found[0]]!)
      const isWhole = beginsStatement && statement.split('(').length === statement.split(')').length
      if (isWhole && STATEMENT.test(statement)) add(code.indexOf(statement), statement.length, ';')
    }
    if (statement !== '') beginsStatement = /([;{}):]|else)$/.test(statement)
    lineStart += line.length + 1
  }
  return mutants
}

export function mutated(text: string, { start, end, replacement }: Mutant): string {
  return text.slice(0, start) + replacement + text.slice(end)
}

/** The same seed chooses the same mutants, as far as their lines still exist. */
export function choose(mutants: readonly Mutant[], seed: number, count: number): Mutant[] {
  return mutants
    .map(mutant => ({ mutant, rank: hashOf(`${seed} ${mutant.id}`) }))
    .sort((left, right) => Number.parseInt(left.rank, 16) - Number.parseInt(right.rank, 16))
    .slice(0, count)
    .map(({ mutant }) => mutant)
}

function hashOf(text: string): string {
  return createHash('sha256').update(text).digest('hex').slice(0, 8)
}
