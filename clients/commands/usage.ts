// Extends commander's Command so that each usage error is one line that shows the correct syntax, and so that
// the help lists the commands in groups.
import { Command, type Help, type Option } from 'commander'

type ErrorOptions = Parameters<Command['error']>[1]

/** The order and the headings of the commands in `moldau --help`. Any other command comes under the last heading. */
const GROUPS: Readonly<Record<string, readonly string[]>> = {
  'Records:': ['produce', 'consume', 'replay', 'schema'],
  'Topics and groups:': ['topic', 'group', 'transaction', 'config', 'apply'],
  'Run brokers:': ['start', 'dev', 'health', 'format', 'check-data', 'random-uuid'],
  'Operate a cluster:': ['doctor', 'cluster', 'disk', 'mirror', 'quorum', 'features', 'dump', 'quarantine'],
  'Security:': ['secure', 'user', 'acl', 'quota'],
  'Other commands:': ['profile', 'completion', 'sim', 'help']
}

function inGroups(commands: readonly Command[]): Map<string, Command[]> {
  const named = (name: string): Command[] => commands.filter(each => each.name() === name)
  const groups = new Map(Object.entries(GROUPS).map(([heading, names]) => [heading, names.flatMap(named)]))
  const listed = [...groups.values()]
  listed.at(-1)?.push(...commands.filter(each => !listed.flat().includes(each)))
  return groups
}

export class CommandWithUsage extends Command {
  /** Commander makes all subcommands with this method. */
  override createCommand(name?: string): CommandWithUsage {
    return new CommandWithUsage(name)
  }

  override createHelp(): Help {
    const help = super.createHelp()
    const describe = help.optionDescription.bind(help)
    // Hides "(default: [])", which commander prints for every repeatable option.
    help.optionDescription = option => describe(option).replace(' (default: [])', '')
    if (this.parent !== null) return help
    const groupItems = help.groupItems.bind(help)
    help.groupItems = <T extends Command | Option>(all: T[], visible: T[], headingOf: (item: T) => string) =>
      visible[0] instanceof Command
        ? (inGroups(visible as Command[]) as Map<string, T[]>)
        : groupItems(all, visible, headingOf)
    return help
  }

  override error(original: string, options?: ErrorOptions): never {
    // Removes the value of an unknown option from the message, because the value may be a password.
    const message = original.replace(/^(error: unknown option '--[^=']+)=.*'/s, "$1'")
    // Commander prints its "Did you mean" suggestion on a second line. This moves the suggestion to the first line.
    const line = message.replace(/\n\(Did you mean (.+)\?\)$/, '; did you mean $1?')
    return super.error(line === message ? `${message}${this.#hintFor(options?.code)}` : line, options)
  }

  #hintFor(code: string | undefined): string {
    const path = pathOf(this)
    switch (code) {
      case 'commander.missingArgument':
      case 'commander.missingMandatoryOptionValue':
        return `; write ${[path, ...this.#required()].join(' ')} (${path} --help shows more)`
      case 'commander.unknownOption':
        return `; ${path} --help lists the options`
      case 'commander.excessArguments':
        return ` Write ${path} ${this.usage()}`
      case 'commander.unknownCommand':
        return `; ${path} --help lists the commands`
      default:
        return ''
    }
  }

  #required(): readonly string[] {
    const given = this.registeredArguments.filter(each => each.required).map(each => each.name())
    const options = this.options.filter(each => each.mandatory && each.defaultValue === undefined)
    return [...given, ...options.map(each => `${each.long} ${/<(.+)>/.exec(each.flags)?.[1] ?? ''}`)]
  }
}

function pathOf(command: Command): string {
  return command.parent === null ? command.name() : `${pathOf(command.parent)} ${command.name()}`
}
