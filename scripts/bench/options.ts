// The options of a benchmark. One definition gives an option its parser, its validation and its lines in `--help`.
import { type ParseArgsConfig, parseArgs } from 'node:util'

export interface Option<Value> {
  /** The placeholder in the help. Empty for a flag. */
  readonly argument: string
  readonly help: string
  readonly byDefault?: string | number | undefined
  /** `given` has an entry for each use of the option. */
  readonly read: (given: string[], name: string) => Value
}

export type Options = Readonly<Record<string, Option<unknown>>>
export type Values<T extends Options> = { readonly [Name in keyof T]: ReturnType<T[Name]['read']> }

export interface Choice {
  readonly name: string
  readonly what?: string
}

const HELP_COLUMN = 27

export function failWith(text: string): never {
  console.error(`bench: ${text}`)
  process.exit(2)
}

export function flag(help: string): Option<boolean> {
  return { argument: '', help, read: given => given.length > 0 }
}

export function text(argument: string, help: string): Option<string | undefined>
export function text(argument: string, help: string, byDefault: string): Option<string>
export function text(argument: string, help: string, byDefault?: string): Option<string | undefined> {
  return { argument, help, byDefault, read: given => given.at(-1) ?? byDefault }
}

export function number(help: string): Option<number | undefined>
export function number(help: string, byDefault: number, limits?: { least: number }): Option<number>
export function number(help: string, byDefault?: number, { least } = { least: 0 }): Option<number | undefined> {
  const read = (given: string[], name: string) => {
    const last = given.at(-1)
    if (last === undefined) return byDefault
    if (last.trim() !== '' && Number.isFinite(Number(last)) && Number(last) >= least) return Number(last)
    return failWith(`--${name} takes a number of at least ${least}, not '${last}'`)
  }
  return { argument: 'N', help, byDefault, read }
}

/** A whole number of at least 1. */
export function count(help: string, byDefault: number): Option<number> {
  const option = number(help, byDefault, { least: 1 })
  const read = (given: string[], name: string) => {
    const value = option.read(given, name)
    return Number.isInteger(value) ? value : failWith(`--${name} takes a whole number, not '${value}'`)
  }
  return { ...option, read }
}

/** Returns the choices that a list with commas names, or all. `otherNamesOf` gives a choice's groups and aliases. */
export function chosen<T extends Choice>(
  kind: string,
  all: readonly T[],
  list: string | undefined,
  otherNamesOf: (choice: T) => string[] = () => []
): T[] {
  if (list === undefined) return [...all]
  const names = list.split(',')
  const isCalled = (choice: T, name: string) => choice.name === name || otherNamesOf(choice).includes(name)
  const unknown = names.find(name => !all.some(each => isCalled(each, name)))
  if (unknown !== undefined) failWith(`no ${kind} is called ${unknown}; --help lists them`)
  return all.filter(each => names.some(name => isCalled(each, name)))
}

/** Two columns for `--help`. */
export function listOf(choices: readonly Choice[]): string {
  const lineOf = ({ name, what = '' }: Choice) =>
    `  ${name} `.padEnd(HELP_COLUMN) + what.replaceAll('\n', `\n${' '.repeat(HELP_COLUMN)}`)
  return choices.map(lineOf).join('\n')
}

export function helpOf(options: Options): string {
  const lines = Object.entries(options).map(([name, { argument, help, byDefault }]) => ({
    name: `--${name} ${argument}`,
    what: byDefault === undefined ? help : `${help} (${byDefault})`
  }))
  return listOf(lines)
}

/** Ends the process if an option is unknown or invalid. */
export function parse<T extends Options>(
  args: string[],
  options: T,
  allowPositionals: boolean
): { values: Values<T>; positionals: string[] } {
  const config: ParseArgsConfig['options'] = {}
  for (const [name, { argument }] of Object.entries(options)) {
    config[name] = { type: argument === '' ? 'boolean' : 'string', multiple: true }
  }
  try {
    const { values, positionals } = parseArgs({ args, options: config, allowPositionals })
    const entries = Object.entries(options).map(([name, { read }]) => [
      name,
      read((values[name] ?? []) as string[], name)
    ])
    return { values: Object.fromEntries(entries), positionals }
  } catch (error) {
    return failWith(`${(error as Error).message}; --help lists the options`)
  }
}

export const ONLY = text('NAME,NAME', 'run only these rows')
export const MARKDOWN = flag('print Markdown instead of a table')
export const JSON_OUTPUT = flag('print the figures as JSON instead of a table')
export const SYSTEM_NETWORK = flag("keep the system's congestion control, instead of Reno in a network namespace")
export const BUILD = text('DIR', 'the build of moldau to measure (the build of this clone)')
export const WARM_LIMIT = number(
  'the longest warm-up of a new broker, in seconds; a quarter of it for its later rows',
  240
)
export const SET: Option<string[]> = {
  argument: 'KEY=VALUE',
  help: 'a setting of moldau; may be repeated',
  read: given => given
}
