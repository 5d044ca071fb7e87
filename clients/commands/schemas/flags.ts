// The flags and arguments that the subcommands of `moldau schema` share.
import { Argument, type Command, InvalidArgumentError, Option } from 'commander'
import { SCHEMA_TYPES, type SchemaType } from '../../../protocol/schema-formats/base/format.ts'
import { type Registered, readSchemaFile, type SchemaFile } from '../../operations/schemas/files.ts'
import { versionIn } from '../../operations/schemas/names.ts'
import { type OutputFlags, withConnection, withOutput } from '../base/connection-flags.ts'
import { type RegistryFlags, withRegistryFlag } from '../base/registry-flags.ts'

export type Flags = RegistryFlags & OutputFlags

export interface FileFlags {
  readonly type?: SchemaType
  readonly importPath?: readonly string[]
  readonly reference?: ReadonlyMap<string, Registered>
}

export function subcommand(parent: Command, name: string, description: string): Command {
  return withOutput(withRegistryFlag(withConnection(parent.command(name)))).description(description)
}

/** An empty subject, as from an unset variable of a script, would be taken for the whole registry. */
export function subjectArgument(form: '<SUBJECT>' | '[SUBJECT]', description = ''): Argument {
  return new Argument(form, description).argParser(text => {
    if (text.trim() === '') throw new InvalidArgumentError('Write a subject such as orders-value.')
    return text
  })
}

/** An option whose choices may be typed in small letters, and with - for _. */
export function wordOption(flags: string, description: string, words: readonly string[]): Option {
  return new Option(flags, description).choices(words).argParser(text => {
    const word = text.toUpperCase().replaceAll('-', '_')
    if (!words.includes(word)) throw new InvalidArgumentError(`Allowed choices are ${words.join(', ')}.`)
    return word
  })
}

export function withFileFlags(command: Command): Command {
  return command
    .addOption(
      wordOption('--type <TYPE>', 'the type of schema (default: by the name and content of the file)', SCHEMA_TYPES)
    )
    .option(
      '-I, --import-path <DIRECTORY>',
      'also search here for the files that it imports; may be repeated',
      (path: string, earlier: readonly string[] = []) => [...earlier, path]
    )
    .option('--reference <name=SUBJECT[:VERSION]>', 'take this import from the registry; may be repeated', addReference)
}

function addReference(
  text: string,
  earlier: ReadonlyMap<string, Registered> = new Map()
): ReadonlyMap<string, Registered> {
  const [, name, subject, version = 'latest'] = /^([^=]+)=(.+?)(?::(\d+|latest))?$/s.exec(text) ?? []
  const known = versionIn(version)
  if (name === undefined || subject === undefined || known === null) {
    throw new InvalidArgumentError('Write it as shop.Customer=customers-value, or with :2 for a version.')
  }
  return new Map([...earlier, [name, { subject, version: known }]])
}

export function readFile(path: string, subject: string, flags: FileFlags): Promise<SchemaFile> {
  const { type, importPath = [], reference = new Map() } = flags
  return readSchemaFile(path, subject, { type, importPaths: importPath, references: reference })
}
