// Finds the places in a source file where a small bug can be planted, and chooses some of them by a seed. Works on the
// lines that the formatter writes: it puts each statement on a line of its own, and spaces around each operator.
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
const STATEMENT = /^(?:(?:await |void )?[a-z][\w.#?[\]]*(?:\(.*\)| [-+?]*= .*|\+\+|--)|return|continue)$/
/** What can precede a statement on its line. */
const HEAD = /^(?:else )?(?:if|for|while) \(|^else /
/** The end of a line, and the start of the next, if an expression goes on between them. */
const UNFINISHED = /(?:[,([=?&|*]|=>| [-+<>/%]|(?<!^(?:case .*|default)):)$/
const CONTINUATION = /^[.?:)\]]/
const TEXT_OR_COMMENT = /'(?:\\.|[^'\\])*'|"(?:\\.|[^"\\])*"|`[^`]*`|\/\/.*|^\s*\/?\*.*/g
/** Weakening an assertion changes nothing in a correct program. */
const ASSERTION = /^(assert|super)\b/

export function mutantsOf(file: string, text: string): Mutant[] {
  const mutants: Mutant[] = []
  const repeats = new Map<string, number>()
  let lineStart = 0
  let beginsStatement = true
  const lines = text.split('\n')
  for (const [index, line] of lines.entries()) {
    const code = withoutText(line)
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
      const body = bodyOf(statement)
      const isWhole = beginsStatement && !UNFINISHED.test(body) && !CONTINUATION.test(lines[index + 1]?.trim() ?? '')
      if (isWhole && isDroppable(body)) add(code.lastIndexOf(body), body.length, ';')
    }
    if (statement !== '') beginsStatement = !UNFINISHED.test(statement)
    lineStart += line.length + 1
  }
  return mutants
}

/** Keeps the columns. A string keeps its quotes, so that a line that ends with it does not seem unfinished. */
function withoutText(line: string): string {
  return line.replace(TEXT_OR_COMMENT, found =>
    /^['"`]/.test(found) ? `'${' '.repeat(found.length - 2)}'` : ' '.repeat(found.length)
  )
}

/** The statement after the condition of an `if` or a loop on the same line, or else the whole line. */
function bodyOf(statement: string): string {
  const head = HEAD.exec(statement)?.[0]
  if (head === undefined) return statement
  let depth = head.endsWith('(') ? 1 : 0
  let at = head.length
  for (; depth > 0 && at < statement.length; at++) {
    if (statement[at] === '(') depth++
    else if (statement[at] === ')') depth--
  }
  return statement.slice(at).trim()
}

function isDroppable(statement: string): boolean {
  const isBalanced = statement.match(/[([{]/g)?.length === statement.match(/[)\]}]/g)?.length
  return isBalanced && STATEMENT.test(statement) && !ASSERTION.test(statement)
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
