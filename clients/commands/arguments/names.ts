// The names that a shell offers for the word at the cursor: topics, groups, mirrors and subjects of the cluster that
// the typed flags name, profiles, and the choices of a flag.
import type { Command } from 'commander'
import { askAny } from '../../operations/mirror/requests.ts'
import { groupNames } from '../../operations/requests/groups.ts'
import { topicsOf } from '../../operations/requests/topics.ts'
import { type ConnectionFlags, withRemote } from '../base/connection-flags.ts'
import { printable } from '../base/print.ts'
import { Profiles } from '../base/profiles.ts'
import { ARGUMENT_FLAGS } from './habits.ts'
import { commandAt, optionOf, translated, withCommandFirst } from './translate.ts'

/** Stands for the word at the cursor while the line is translated. */
const CURSOR = '\0'

/** `typed` are the words after `moldau`, up to the one at the cursor. Returns whole replacements of that last word. */
export async function namesFor(program: Command, typed: readonly string[]): Promise<readonly string[]> {
  const joined = rejoined(typed)
  const last = joined.at(-1) ?? ''
  const [, flag = '', begun = last] = /^(--[^=]+=)(.*)$/s.exec(last) ?? []
  const words = translated(program, withCommandFirst([...joined.slice(0, -1).map(unquoted), flag + CURSOR]))
  const { command, path } = commandAt(program, words)
  const { kind, flags } = wantedAt(command, words.slice(path.length))
  const names = typeof kind === 'string' ? await namesOfKind(kind, begun, flags) : kind
  // bash replaces only the part after the last : or =.
  const partAt = /^[:=]$/.test(typed.at(-1) ?? '') ? last.length : last.length - (typed.at(-1)?.length ?? 0)
  return names
    .filter(each => each.startsWith(unquoted(begun)) && each === printable(each))
    .map(each => (flag + each).slice(partAt))
    .sort()
}

/** bash splits words at : and =. */
function rejoined(typed: readonly string[]): readonly string[] {
  const isSeparator = (word = ''): boolean => /^[:=]+$/.test(word)
  const words: string[] = []
  for (const [index, word] of typed.entries()) {
    words.push(isSeparator(word) || isSeparator(typed[index - 1]) ? `${words.pop() ?? ''}${word}` : word)
  }
  return words
}

/** The shell passes the words as they were typed. */
function unquoted(word: string): string {
  const expanded = word.replace(/^(~|\$HOME)(?=\/)/, () => process.env.HOME ?? '~')
  if (process.platform === 'win32') return expanded.replace(/['"]/g, '')
  return expanded.replace(/'([^']*)'?|"([^"]*)"?|\\(.)/gs, (_, single, double, escaped) => single ?? double ?? escaped)
}

interface Wanted {
  /** The name of the argument or of the flag's value in the help, such as TOPIC, or its choices. */
  readonly kind: string | readonly string[]
  readonly flags: ConnectionFlags
}

function wantedAt(command: Command, words: readonly string[]): Wanted {
  const flags: Record<string, string> = {}
  const rest = [...words]
  let position = 0
  let kind: Wanted['kind'] = []
  for (let word = rest.shift(); word !== undefined; word = rest.shift()) {
    const option = optionOf(command, word)
    if (option?.required) {
      const value = rest.shift() ?? ''
      const named = Object.keys(ARGUMENT_FLAGS).find(each => `--${each.toLowerCase()}` === option.long)
      if (value === CURSOR) kind = option.argChoices ?? named ?? /<(\w+)/.exec(option.flags)?.[1] ?? []
      else flags[option.attributeName()] = value
    } else if (word === CURSOR) {
      const all = command.registeredArguments
      const argument = all[position] ?? all.find(each => each.variadic)
      // The names for `topic create` are new ones.
      kind = command.name() === 'create' ? [] : (argument?.argChoices ?? argument?.name() ?? [])
    } else if (!word.startsWith('-')) position++
  }
  if (flags.intoProfile !== undefined && words[words.indexOf(CURSOR) - 1] === '--into') {
    return { kind, flags: { profile: flags.intoProfile } }
  }
  // In `mirror update`, --config is the source's file.
  if (command.parent?.name() === 'mirror' && command.name() === 'update') delete flags.config
  if (flags.targetConfig !== undefined) flags.config = flags.targetConfig
  return { kind, flags }
}

async function namesOfKind(kind: string, begun: string, flags: ConnectionFlags): Promise<readonly string[]> {
  if (kind === 'PROFILE') return new Profiles().names()
  if (kind === 'GROUP') return await withRemote(flags, remote => groupNames(remote))
  if (kind === 'MIRROR') {
    const { mirrors } = await withRemote(flags, remote => askAny(remote, { action: 'status', name: null }))
    return mirrors.map(each => each.mirror.name)
  }
  if (kind === 'SUBJECT') {
    const { withRegistry } = await import('../base/registry-flags.ts')
    return await withRegistry(flags, client => client.subjects())
  }
  if (kind === 'TOPIC') {
    const topics = await withRemote(flags, remote => topicsOf(remote, null))
    return topics.filter(each => !each.isInternal || begun.startsWith('_')).map(each => each.name)
  }
  // The OF of `moldau config get`.
  const type = kind === 'OF' ? /^(topic|group):/.exec(begun)?.[1] : undefined
  if (type === undefined) return []
  return (await namesOfKind(type.toUpperCase(), '', flags)).map(name => `${type}:${name}`)
}
