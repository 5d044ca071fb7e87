// Extends commander's Command so that each usage error is one line that shows the correct syntax.
import { Command, type Help } from 'commander'

type ErrorOptions = Parameters<Command['error']>[1]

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
