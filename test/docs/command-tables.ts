// Renders the commands with their arguments and flags for docs/reference/command-options.md.
import { Command, Help, type Option } from 'commander'
import { withConnection, withOutput } from '../../clients/commands/base/connection-flags.ts'
import { addCommands } from '../../clients/commands/index.ts'
import { config, program } from '../../clients/program.ts'
import { codeList, markdownTable, plainText } from './generated.ts'

// Shell completion is the one command for which all definitions are loaded.
await addCommands(program, config, 'completion')

const help = new Help()
const COMMON = withOutput(withConnection(new Command())).options
const HEAD = ['Argument or flag', 'Description']

export function allCommands(parent: Command = program): Command[] {
  return parent.commands.flatMap(command => [command, ...allCommands(command)])
}

export function commandsAsMarkdown(): string {
  const visible = allCommands().filter(command => help.visibleCommands(command.parent!).includes(command))
  return ['## Common flags', markdownTable(HEAD, COMMON.map(optionRow)), ...visible.flatMap(section)].join('\n\n')
}

function section(command: Command): string[] {
  const options = command.options.filter(option => !option.hidden)
  const common = options.filter(isCommon).map(option => option.long!)
  const described = command.registeredArguments.filter(argument => argument.description !== '')
  const rows = [
    ...described.map(argument => [codeList([argument.name()]), plainText(help.argumentDescription(argument))]),
    ...options.filter(option => !isCommon(option)).map(optionRow)
  ]
  const parts = [
    `${command.parent === program ? '##' : '###'} ${fullName(command)}`,
    `\`${help.commandUsage(command)}\`: ${plainText(command.description())}`
  ]
  if (rows.length > 0) parts.push(markdownTable(HEAD, rows))
  if (common.length > 0) parts.push(`Common flags: ${codeList(common)}.`)
  return parts
}

function fullName(command: Command): string {
  return command.parent === program ? command.name() : `${fullName(command.parent!)} ${command.name()}`
}

function isCommon({ flags, description }: Option): boolean {
  return COMMON.some(common => common.flags === flags && common.description === description)
}

function optionRow(option: Option): string[] {
  return [codeList([option.flags]), plainText(help.optionDescription(option).replace(' (default: [])', ''))]
}
