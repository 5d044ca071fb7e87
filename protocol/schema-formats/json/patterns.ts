// The regular expressions of schemas. RE2 matches in linear time, but has no lookaround and no backreferences.
import { RE2JS } from 're2js'
import type { Steps } from './steps.ts'

/** Counted repeats make a program up to 150 times as long as its pattern. */
const LINEAR_LENGTH_MAX = 1000
/** JavaScript's compiler for patterns cannot be interrupted. */
export const PATTERN_LENGTH_MAX = 5000
/** Java's way to give flags, which JavaScript does not have. */
const LEADING_FLAGS = /^\(\?([ims]{1,3})\)/
/** What the kept programs may weigh together: their instructions, and PROGRAM_WEIGHT for each. */
const KEPT_WEIGHT_MAX = 300_000
const PROGRAM_WEIGHT = 500
/** Reading a Unicode class such as \p{L} is slow. */
const STEPS_PER_CHARACTER = 100

const programs = new Map<string, RE2JS | null>()
let keptWeight = 0

/** Null if RE2 cannot express the pattern. */
export function linearProgram(pattern: string): RE2JS | null {
  if (pattern.length > LINEAR_LENGTH_MAX) return null
  // To ignore case, RE2 walks through every character of every range.
  if (/\(\?[a-zA-Z-]*i/.test(pattern) && /[^ -~]|\\[xupP]/.test(pattern)) return null
  const kept = programs.get(pattern)
  if (kept !== undefined) return kept
  const program = attempt(() => RE2JS.compile(RE2JS.translateRegExp(pattern)))
  if (keptWeight > KEPT_WEIGHT_MAX) forgetPrograms()
  keptWeight += PROGRAM_WEIGHT + (program?.programSize() ?? 0)
  programs.set(pattern, program)
  return program
}

/** Also frees the states that the programs have built while they matched. */
export function forgetPrograms(): void {
  programs.clear()
  keptWeight = 0
}

/** The most that compiling a pattern costs, in the unit of one instruction run on one character. */
export function compilingCost(pattern: string, program: RE2JS | null): number {
  return 500 * Math.min(pattern.length, LINEAR_LENGTH_MAX) + 50 * (program?.programSize() ?? 0)
}

/** JavaScript's own form, which may take exponential time to match. Null if it is not valid. */
export function backtrackingProgram(pattern: string): RegExp | null {
  const [prefix = '', flags = ''] = LEADING_FLAGS.exec(pattern) ?? []
  const source = pattern.slice(prefix.length)
  return attempt(() => new RegExp(source, `${flags}u`)) ?? attempt(() => new RegExp(source, flags))
}

export function isPattern(pattern: string, steps: Steps): boolean {
  if (attempt(() => new RegExp(pattern.replace(LEADING_FLAGS, ''))) !== null) return true
  steps.take(pattern.length * STEPS_PER_CHARACTER)
  if (backtrackingProgram(pattern) !== null) return true
  const program = linearProgram(pattern)
  steps.take(5 * (program?.programSize() ?? 0))
  return program !== null
}

/** True if both begin with literal text that differs, as `^a_` and `^b_` do. */
export function excludeEachOther(a: string, b: string): boolean {
  const [first = '', second = ''] = [a, b].map(each =>
    each.includes('|') ? '' : /^\^([\w-]*)(?![?*{])/.exec(each)?.[1]
  )
  return !first.startsWith(second) && !second.startsWith(first)
}

function attempt<T>(make: () => T): T | null {
  try {
    return make()
  } catch {
    return null
  }
}
