// Rewrites the typed arguments into those that commander parses: puts the command first, and applies habits.ts. What
// moldau's own commands and flags mean is never changed.
import { existsSync } from 'node:fs'
import type { Command, Option } from 'commander'
import { editDistance } from '../../../protocol/edit-distance.ts'
import { MoldauError } from '../../../protocol/failure.ts'
import {
  ACTION_HABITS,
  ARGUMENT_FLAGS,
  COMMAND_HABITS,
  CONNECTION_HABITS,
  FLAG_HABITS,
  type Habit,
  VALUE
} from './habits.ts'

type Words = readonly string[]

/** Flags that may stand before the command or the subcommand. Each takes a value. */
const GENERAL_FLAGS = ['-b', '--bootstrap', '--config', '--profile', '-o', '--output', ...CONNECTION_HABITS.keys()]
const HELP_FLAGS = ['-h', '--help']

const isFlag = (word: string): boolean => /^-./.test(word)

function splitFlag(word: string): [flag: string, value: string | undefined] {
  const [, flag = word, value] = /^(--[^=]+)=(.*)$/s.exec(word) ?? []
  return [flag, value]
}

/** The first step, which needs no definitions. Its result says which command has to be loaded. */
export function withCommandFirst(typed: Words): Words {
  const words: string[] = []
  const flags: string[] = []
  const rest: string[] = [...typed]
  for (let next = rest[0]; next !== undefined && words.length < 3; next = rest[0]) {
    const [flag, value] = splitFlag(next)
    if (!isFlag(next)) words.push(...rest.splice(0, 1))
    else if (GENERAL_FLAGS.includes(flag)) flags.push(...rest.splice(0, value === undefined ? 2 : 1))
    else break
  }
  if (words[0] === 'help' && words.length > 1) return withCommandFirst([...words.slice(1), '--help'])
  return [...withUsualNames(words), ...flags, ...rest]
}

function withUsualNames(words: Words): Words {
  for (const count of [2, 1]) {
    const name = words.slice(0, count).join(' ')
    const habit = COMMAND_HABITS.get(name.replace(/\.(sh|bat)$/, ''))
    if (typeof habit === 'string') throw new MoldauError('ERR_USAGE', `unknown command '${name}'; ${habit}`)
    if (habit !== undefined) return withUsualNames([...habit, ...words.slice(count)])
  }
  return words
}

/** Follows the first words to a command. Returns it with these words. */
export function commandAt(program: Command, words: Words): { command: Command; path: Words } {
  const below = program.commands.find(each => each.name() === words[0])
  if (below === undefined) return { command: program, path: [] }
  const { command, path } = commandAt(below, words.slice(1))
  return { command, path: [below.name(), ...path] }
}

/** The second step, after the command has been loaded. */
export function translated(program: Command, words: Words): Words {
  const { command, path } = commandAt(program, words)
  const rest = words.slice(path.length)
  if (command.commands.length === 0) return [...path, ...withUsualFlags(command, path, rest)]
  checkSubcommand(command, path, rest)
  const actions = ACTION_HABITS[path.join(' ')]
  const action = [...(actions?.keys() ?? [])].find(each => rest.includes(each))
  if (action === undefined) return [...path, ...withUsualFlags(command, path, rest)]
  const subcommand = wordsOf(action, actions?.get(action) ?? [])
  return translated(program, [...path, ...subcommand, ...rest.toSpliced(rest.indexOf(action), 1)])
}

/** commander takes a misspelt subcommand for an argument if the command also runs alone, and overlooks it before
 *  --help. */
function checkSubcommand(command: Command, path: Words, [word, ...others]: Words): void {
  if (word === undefined || isFlag(word) || (word === 'help' && path.length < 2)) return
  const isOwn = (each: string): boolean => HELP_FLAGS.includes(each) || optionOf(command, each) !== undefined
  if (command.registeredArguments.length > 0 && others.every(isOwn)) return
  const hint = similarSubcommand(command, word) ?? `${['moldau', ...path].join(' ')} --help lists the commands`
  throw new MoldauError('ERR_USAGE', `unknown command '${word}'; ${hint}`)
}

/** Returns a question that names the subcommand, or null if none is similar. */
export function similarSubcommand(command: Command, word: string): string | null {
  const sorted = (text: string): string => [...text].sort().join('')
  const [nearest] = command.commands
    .map(each => each.name())
    // Swapped letters count as one mistake.
    .map(name => ({ name, edits: sorted(name) === sorted(word) ? 1 : editDistance(word.toLowerCase(), name) }))
    .filter(({ name, edits }) => edits <= 3 && edits < Math.max(name.length, word.length) / 2)
    .sort((a, b) => a.edits - b.edits)
  return nearest === undefined ? null : `did you mean ${nearest.name}?`
}

export function optionOf(command: Command, flag: string): Option | undefined {
  return command.options.find(each => each.long === flag || each.short === flag)
}

function withUsualFlags(command: Command, path: Words, typed: Words): Words {
  const result: string[] = []
  const rest: string[] = [...typed]
  const named = command.registeredArguments.map(each => ({ flags: ARGUMENT_FLAGS[each.name()], names: [] as string[] }))
  for (let word = rest.shift(); word !== undefined && word !== '--'; word = rest.shift()) {
    const [flag, attached] = splitFlag(word)
    const takeValue = (): string => attached ?? rest.shift() ?? refuse(`option '${flag}' needs a value`)
    const option = optionOf(command, flag)
    const argument = option === undefined ? named.find(each => each.flags?.includes(flag)) : undefined
    const habit = option === undefined ? flagHabit(command, path, flag) : undefined
    if (option?.required && (attached ?? rest[0]) !== undefined) result.push(...ownFlag(command, option, takeValue()))
    else if (argument !== undefined) argument.names.push(takeValue())
    else if (habit === undefined) result.push(word)
    else {
      const words = wordsOf(flag, habit)
      if (attached !== undefined && !words.includes(VALUE)) refuse(`option '${flag}' takes no value`)
      rest.unshift(...words.map(each => (each === VALUE ? takeValue() : each)))
    }
  }
  const names = named.flatMap(each => each.names)
  // If only the first of two arguments was given with a flag, it must come before the other.
  if (named[1]?.names.length === 0) result.unshift(...names.splice(0))
  return names.length + rest.length === 0 ? result : [...result, '--', ...names, ...rest]
}

function flagHabit(command: Command, path: Words, flag: string): Habit | undefined {
  const ofCommand = FLAG_HABITS[path.join(' ')]?.get(flag)
  if (ofCommand !== undefined || optionOf(command, '--bootstrap') === undefined) return ofCommand
  const printsJson = optionOf(command, '--output') !== undefined
  if (printsJson && flag === '--json') return ['--output', 'json']
  if (printsJson && flag === '--format') return ['--output', VALUE]
  return CONNECTION_HABITS.get(flag)
}

/** Two of moldau's flags mean something else in other tools, which their value shows. */
function ownFlag(command: Command, option: Option, value: string): Words {
  let flag = option.long ?? option.short ?? ''
  // The --config of kafka-topics is a setting of the topic.
  const isSetting = /^[a-z]+(\.[a-z]+)*=/.test(value) && command.parent?.name() === 'topic'
  if (flag === '--config' && isSetting && optionOf(command, '--set') && !existsSync(value)) flag = '--set'
  // The -o of kcat and rpk is an offset.
  const isPlace = /^(-?\d|(beginning|start|end|earliest|latest)$)/.test(value)
  if (flag === '--output' && isPlace && command.name() === 'consume') flag = '--from'
  // A parent command would take a separate value such as -V for its own flag.
  return isFlag(value) && flag.startsWith('--') ? [`${flag}=${value}`] : [flag, value]
}

function wordsOf(flag: string, habit: Habit): Words {
  return typeof habit === 'string' ? refuse(`unknown option '${flag}'; ${habit}`) : habit
}

function refuse(why: string): never {
  throw new MoldauError('ERR_USAGE', why)
}
