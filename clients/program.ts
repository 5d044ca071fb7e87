// Defines the program `moldau`, with the commands that need no running cluster. The others are in commands/.
import { InvalidArgumentError, Option } from 'commander'
import { readSettingsFile, type SettingsFile } from '../broker/config/sources/file-text.ts'
import { VERSION } from '../broker/version.ts'
import { MoldauError } from '../protocol/failure.ts'
import { similarSubcommand } from './commands/arguments/translate.ts'
import { note } from './commands/base/print.ts'
import { CommandWithUsage } from './commands/usage.ts'
import { readInputFile } from './operations/input-file.ts'

function assignment(value: string, earlier: readonly string[]): readonly string[] {
  if (!/^[^=\s]+=/.test(value)) throw new InvalidArgumentError('It must be key=value.')
  return [...earlier, value]
}

function wholeNumber(value: string): number {
  if (!/^\d{1,9}$/.test(value)) throw new InvalidArgumentError('It must be a whole number.')
  return Number(value)
}

function settingsFile(path: string): SettingsFile {
  return readSettingsFile(path, readInputFile(path, 'settings file'))
}

function eachText(text: string, earlier: readonly string[]): readonly string[] {
  return [...earlier, text]
}

interface StartOptions {
  readonly set: readonly string[]
  readonly topic: readonly string[]
  readonly brokers?: string
  readonly withParent?: boolean
  readonly askParent?: boolean
  readonly asKafka?: boolean
  readonly override: readonly string[]
  readonly readyLine: readonly string[]
}

interface DevFlags {
  readonly brokers: number
  readonly data: string
  readonly port?: number
  readonly set: readonly string[]
  readonly secure?: true
  readonly apply?: string
}

interface FormatOptions {
  readonly clusterId: string
  readonly config: string
  readonly ignoreFormatted?: boolean
  readonly standalone?: boolean
  readonly initialControllers?: string | false
  readonly addScram: string[]
}

export const program = new CommandWithUsage('moldau')
  .description('A Kafka-compatible partitioned log broker.')
  .version(VERSION)
  .exitOverride()
  .configureOutput({ outputError: line => note(line.trimEnd().replace(/^error: /, 'moldau: ')) })

program
  .command('start')
  .description('Start a broker. Without FILE: on localhost:9092, with data in ./moldau-data.')
  .argument('[FILE]', "a settings file in Kafka's format (server.properties)")
  .option(
    '--set <key=value>',
    'a setting; overrides FILE and the environment (KAFKA_*); may be repeated',
    assignment,
    []
  )
  .option(
    '--topic <NAME:PARTITIONS>',
    'create this topic at startup, for example orders:3; may be repeated',
    eachText,
    []
  )
  .option('--brokers <auto|N>', 'run several broker processes; auto: one for each core (moldau.brokers)')
  .addOption(new Option('--as-kafka', 'FILE overrides the environment, as in kafka-server-start').hideHelp())
  .addOption(new Option('--override <key=value>', "Kafka's form of --set").argParser(assignment).default([]).hideHelp())
  .addOption(new Option('--ask-parent', 'get the settings from the parent process').hideHelp())
  .addOption(
    new Option('--ready-line <TEXT>', 'print this when the broker is ready; may be repeated')
      .argParser(eachText)
      .default([])
      .hideHelp()
  )
  .addOption(new Option('--with-parent', 'stop when the parent process exits (needs an IPC channel)').hideHelp())
  .action(async (file: string | undefined, options: StartOptions) => {
    if (options.withParent) (await import('./launch/processes/process-control.ts')).acceptControlMessages()
    const { startMachine, startUnderParent } = await import('./launch/machine/start.ts')
    const { serveConsole } = await import('./console/serve.ts')
    const topics = options.topic.length === 0 ? [] : [`moldau.topics=${options.topic.join('\n')}`]
    const brokers = options.brokers === undefined ? [] : [`moldau.brokers=${options.brokers}`]
    const read = options.asKafka ? (await import('./image/arguments.ts')).fileOfKafkaScript : settingsFile
    const sources = {
      file: file === undefined ? undefined : read(file),
      isFileFirst: options.asKafka === true,
      overrides: options.override,
      set: [...options.set, ...topics, ...brokers]
    }
    const how = {
      withParent: options.withParent === true,
      readyLines: options.readyLine,
      addRoutes: serveConsole
    }
    await (options.askParent ? startUnderParent(how) : startMachine(sources, how))
  })

program
  .command('dev')
  .description(
    'Start a cluster of brokers on this machine, each in its own process. The next start uses the same data.'
  )
  .option('--brokers <n>', 'how many', wholeNumber, 3)
  .option('--data <directory>', 'directory for settings and data', './moldau-cluster')
  .option(
    '--port <n>',
    'first of the consecutive broker ports; controller ports are 100 higher (default: 9092, or a free port)',
    wholeNumber
  )
  .option(
    '--set <key=value>',
    'a setting for all brokers; overrides the environment (KAFKA_*); may be repeated',
    assignment,
    []
  )
  .option('--secure', 'enable TLS, authentication and ACLs, as moldau secure does')
  .option('--apply <FILE>', 'start with the topics, users and ACLs of a file for moldau apply')
  .action(async (options: DevFlags) => {
    const { dev } = await import('./launch/dev/dev.ts')
    const command = [process.execPath, ...process.execArgv, process.argv[1] as string]
    await dev({ ...options, port: options.port ?? null, command })
  })

program
  .command('format')
  .description("Format a node's directory before its first start, like kafka-storage. Optional.")
  .requiredOption('-t, --cluster-id <id>', 'the id of its cluster')
  .requiredOption('-c, --config <FILE>', "the node's settings")
  .option('-g, --ignore-formatted', 'succeed if the directory is already formatted')
  .option('-s, --standalone', 'this node is the first voter of a new cluster')
  .option('-I, --initial-controllers <LIST>', 'the first voters of a new cluster: id@host:port:directory-id,...')
  .option('-N, --no-initial-controllers', 'this node joins a cluster that already has voters')
  .option(
    '-S, --add-scram <USER>',
    "an initial user: 'SCRAM-SHA-512=[name=admin,password=...]'; may be repeated",
    eachText,
    []
  )
  .action(async (o: FormatOptions) => {
    const { format } = await import('../broker/startup/format.ts')
    const ignoreFormatted = o.ignoreFormatted === true
    const standalone = o.standalone === true
    const done = await format({
      file: settingsFile(o.config),
      clusterId: o.clusterId,
      ignoreFormatted,
      standalone,
      initialControllers: o.initialControllers,
      addScram: o.addScram
    })
    process.stdout.write(`${done}\n`)
  })

program
  .command('check-data')
  .description('Check whether moldau can start on the directories of an Apache Kafka node. Writes nothing.')
  .argument('[FILE]', "the node's settings (server.properties)")
  .option('--set <key=value>', 'a setting, as for start; may be repeated', assignment, [])
  .action(async (file: string | undefined, { set }: Pick<StartOptions, 'set'>) => {
    const { describeData } = await import('../broker/startup/check-data.ts')
    const { completeSources } = await import('../broker/config/images/complete.ts')
    const named = { file: file === undefined ? undefined : settingsFile(file), set, env: process.env }
    const { sources } = await completeSources(named)
    process.stdout.write(`${await describeData(sources)}\n`)
  })

program
  .command('random-uuid')
  .description('Print a random id, for example for a cluster.')
  .action(async () => {
    const { systemRandom } = await import('../broker/runtime/clock.ts')
    process.stdout.write(`${systemRandom.uuid()}\n`)
  })

export const config = program
  .command('config')
  .description('List all settings, or get, set or delete those of a running cluster.')
  .argument('[WORD]', 'only settings whose names contain this word')
  .option('--json', 'as JSON')
  .option('--markdown', 'print Markdown, as in docs/reference/settings.md')
  .action(async (word: string | undefined, options: { json?: boolean; markdown?: boolean }) => {
    const { settingsAsJson, settingsAsMarkdown, settingsAsText } = await import('../broker/config/listing.ts')
    const list = options.json ? settingsAsJson : options.markdown ? settingsAsMarkdown : settingsAsText
    if (word !== undefined && settingsAsText(word) === '') {
      const similar = similarSubcommand(config, word)
      if (similar !== null) throw new MoldauError('ERR_USAGE', `unknown command '${word}'; ${similar}`)
      // For a program, an empty list is an answer.
      const advice = "'moldau config --help' lists the commands for a running cluster"
      if (!options.json) throw new MoldauError('ERR_UNKNOWN_NAME', `no setting has '${word}' in its name; ${advice}`)
    }
    process.stdout.write(list(word))
  })

program
  .command('sim')
  .description('Run clusters of real brokers in the simulator, with random faults and checks after each event.')
  .option('--seed <N>', 'the first seed; each seed determines one run exactly', '1')
  .option('--runs <K>', 'number of seeds', '1')
  .option('--hours <H>', 'simulated hours with faults for each run', '0.25')
  .option('--brokers <N>', 'number of brokers', '3')
  .option('--machines <N>', 'number of machines that the brokers share; by default each broker has its own')
  .option(
    '--with <LIST>',
    'a comma-separated list of voters, directories, throttles, racks, tiering and cpu-limits, or all'
  )
  .option('--defaults', 'set no replication factor or min.insync.replicas; with voters, odd seeds grow from one node')
  .option('--mirror', 'simulate two clusters: the second mirrors the first and is then promoted')
  .option('--backup', 'simulate a cluster with a backup, including restores, takeovers, outdated disks and clones')
  .option('--lifecycle', 'simulate a cluster that grows from one node, while machines leave and disks are lost')
  .option('--faults <LIST>', 'a comma-separated list of kinds of faults, or all, or none', 'all')
  .option(
    '--clients <LIST>',
    'a comma-separated list of basic, transactions, consumer, streams, share and schemas, or all of these; also kafkajs or moldau/kafkajs',
    'all'
  )
  .option('--every <SECONDS>', 'average simulated seconds between two faults', '20')
  .option('--rest <FACTOR>', 'multiplies the pauses of clients between bursts of requests', '1')
  .option('--only <NUMBERS>', 'inject only the faults with these comma-separated numbers, which a failed run prints')
  .option('--shrink <K>', 'maximum number of extra runs that try to reproduce a failure with fewer faults', '60')
  .addHelpText(
    'after',
    '\nThe exit status is 1 if an invariant was violated. The output names the invariant, the seed and the faults.'
  )
  .action(
    async (
      options: Record<'seed' | 'runs' | 'hours' | 'brokers' | 'faults' | 'every' | 'rest' | 'shrink', string> & {
        readonly only?: string
      }
    ) => {
      const { optionsFrom, sim } = await import('./simulate/command.ts')
      // Nobody reads the results of further runs.
      process.stdout.on('error', () => process.exit(0))
      process.exitCode = await sim(optionsFrom(options), line => process.stdout.write(`${line}\n`))
    }
  )
