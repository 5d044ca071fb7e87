// `moldau image`: what the scripts in container/ need from the program. The command is not in the help.
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import type { Command } from 'commander'
import { loadConfig } from '../../broker/config/config.ts'
import { completeSources } from '../../broker/config/images/complete.ts'
import { withoutClusterId } from '../../broker/config/sources/environment.ts'
import { systemRandom } from '../../broker/runtime/clock.ts'
import { type FormatOptions, formatNode } from '../../broker/startup/format.ts'
import { META_PROPERTIES } from '../../storage/catalog/directory/checkpoints.ts'
import { fileOfKafkaScript } from './arguments.ts'
import { directoriesOf, ownData } from './own-data.ts'

function printLine(line: string): void {
  process.stdout.write(`${line}\n`)
}

export function define(command: Command): void {
  const own = process.env.MOLDAU_IMAGE_DATA ?? '/data'
  command
    .command('own-data')
    .argument('[WORDS...]')
    .action(async (words: string[]) => printLine(await ownData(words, own)))
  command
    .command('data-directory')
    .argument('[WORDS...]')
    .action(async (words: string[]) => printLine((await directoriesOf(words, own))[0] ?? own))
  const storage = command
    .command('storage')
    .description("Kafka's kafka-storage; 'moldau check-data' replaces its info.")
  storage.command('random-uuid').action(() => printLine(systemRandom.uuid()))
  storage
    .command('format')
    .requiredOption('-t, --cluster-id <id>')
    .requiredOption('-c, --config <FILE>')
    .option('-g, --ignore-formatted')
    .option('-s, --standalone')
    .option('-I, --initial-controllers <LIST>')
    .option('-N, --no-initial-controllers')
    .option('-S, --add-scram <USER...>')
    .option('-r, --release-version <VERSION>', 'without effect')
    .option('-f, --feature <NAME=LEVEL...>', 'without effect')
    .action(async (flags: Omit<FormatOptions, 'file'> & { readonly config: string }) => {
      const named = { file: fileOfKafkaScript(flags.config), isFileFirst: true, env: withoutClusterId(process.env) }
      const { sources } = await completeSources(named)
      const { config } = loadConfig(sources)
      // Start commands format at each start, often with a new random id.
      if (existsSync(join(config.dataDirectory, META_PROPERTIES)) && flags.ignoreFormatted)
        return printLine(`log directory ${config.dataDirectory} is already formatted`)
      printLine(await formatNode(config, { ...flags, standalone: flags.standalone === true }))
    })
}
