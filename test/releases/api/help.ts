// Lists all commands and flags that the help texts document.
import { Command } from 'commander'
import { COMMANDS } from '../../../clients/commands/index.ts'
import type { Shell } from '../shell.ts'

/** Only the commands that clients/program.ts defines itself need a process. */
async function helpOf(shell: Shell, path: readonly string[]): Promise<string> {
  const definition = COMMANDS.find(each => each.name === path[0])
  if (definition === undefined) return await shell.ok(`${path.join(' ')} --help`)
  let command = new Command('moldau').command(definition.name)
  const { define } = await definition.load()
  define(command)
  for (const name of path.slice(1)) command = command.commands.find(each => each.name() === name)!
  return command.helpInformation()
}

/** Returns entries such as `moldau topic list` and `moldau topic list --deleted`. */
export async function commandsAndFlags(shell: Shell, path: readonly string[] = []): Promise<string[]> {
  const command = ['moldau', ...path].join(' ')
  const help = await helpOf(shell, path)
  if (!help.includes(command)) return []
  const options = help.match(/(?<=^ {2})(-\w, )?--[\w-]+/gm) ?? []
  const flags = options.flatMap(each => each.split(', '))
  const names = [command, ...flags.map(flag => `${command} ${flag}`)]
  // The top level lists its commands under several headings.
  const listing = path.length === 0 ? help : help.split(/\n(?=\S)/).find(each => each.startsWith('Commands:'))
  for (const name of listing?.match(/(?<=^ {2})[a-z][\w-]*/gm) ?? []) {
    if (name !== 'help') names.push(...(await commandsAndFlags(shell, [...path, name])))
  }
  return names
}
