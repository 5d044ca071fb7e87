// What people type out of habit, or by mistake, becomes a command of moldau or an error that names one.
import { Command } from 'commander'
import { test } from 'tap'
import { COMMAND_HABITS, FLAG_HABITS } from '../../../clients/commands/arguments/habits.ts'
import { commandAt, optionOf, translated, withCommandFirst } from '../../../clients/commands/arguments/translate.ts'
import { addCommands } from '../../../clients/commands/index.ts'
import { startMoldau } from '../../harness/processes.ts'
import { shows } from '../../harness/shows.ts'
import { brokerWith, run } from './command-process.ts'

const program = new Command('moldau')
await addCommands(program, program.command('config').argument('[WORD]'), 'completion')
const translate = (line: string): string => translated(program, withCommandFirst(line.split(' '))).join(' ')

test("the habits of Kafka's scripts, kcat and rpk become moldau's words", async t => {
  const wanted = {
    '-b h:1 topic list': 'topic list --bootstrap h:1',
    '--profile=p topic --brokers h:1 describe a': 'topic describe a --profile p --bootstrap h:1',
    'topic --bootstrap-server h:1 --create --topic a --replication-factor 3 --config retention.ms=1':
      'topic create --bootstrap h:1 --replicas 3 --set retention.ms=1 -- a',
    'topic create a --config admin.properties': 'topic create a --config admin.properties',
    'consume --topic a --from-beginning --max-messages=5': 'consume --from start --number 5 -- a',
    'consume -t a -o -5 -e -q -J': 'consume --from=-5 --exit --output json -- a',
    'topic consume a -o end': 'consume --from start a --from end',
    'topic produce a -K : -z gzip': 'produce a --key-separator : --compression gzip',
    'groups --describe --group g --members': 'group describe -- g',
    'group seek g --to-earliest --topic a': 'group seek g --to start --topic a',
    'group --delete-offsets --topic a --group g': 'group delete-offsets -- g a',
    'group delete-offsets a --group g': 'group delete-offsets g a',
    'cluster info --format json': 'cluster --output json',
    'security acl list': 'acl list',
    version: '--version',
    'help topic create': 'topic create --help'
  }
  t.strictSame(Object.fromEntries(Object.keys(wanted).map(line => [line, translate(line)])), wanted)
})

test('values and names are never taken for habits', async t => {
  t.equal(translate('produce a -k --brokers'), 'produce a --key=--brokers')
  t.equal(translate('topic describe -- --list -t'), 'topic describe -- --list -t')
  t.equal(translate('consume version topics'), 'consume version topics')
  t.equal(translate('quota list --user u'), 'quota list --user u')
})

test('a habit with another meaning, and a misspelt command, get a pointer', async t => {
  const wanted = {
    'group --reset-offsets --group g --to-earliest': /write 'moldau group seek .* unless you add --dry-run/,
    '-b h:1 -C -t a': /write 'moldau consume TOPIC'/,
    'consume a --property print.key=true': /use --format/,
    'consume a --from-beginning=false': /takes no value/,
    'topic list --zookeeper h:2181': /-b HOST:PORT/,
    'topic list -X sasl.password=secret': /^unknown option '-X'; (?!.*secret)/,
    'kafka-topics.sh --list': /write 'moldau topic'/,
    'config gett topic:a': /did you mean get\?/,
    'cluster balanc --dry-run': /did you mean balance\?/,
    'topic lsit --help': /did you mean list\?/,
    'help nothing': /moldau --help lists the commands/
  }
  for (const [line, message] of Object.entries(wanted)) t.throws(() => translate(line), { message }, line)
})

test('every habit leads to a command and to flags that exist', async t => {
  const leads = [...COMMAND_HABITS.values()].flatMap(habit => {
    const words = typeof habit === 'string' ? /'moldau ([a-z -]+)/.exec(habit)?.[1]?.trim().split(' ') : habit
    return words === undefined || ['--version', 'start', 'format'].includes(words[0] ?? '') ? [] : [words]
  })
  const isWrong = (words: readonly string[]): boolean => {
    const { command, path } = commandAt(program, words)
    return command.commands.length > 0 && path.length < words.length
  }
  t.strictSame(leads.filter(isWrong), [])
  const missing = Object.entries(FLAG_HABITS).flatMap(([path, habits]) => {
    const { command } = commandAt(program, path.split(' '))
    const flags = [...habits.values()].flatMap(habit => (typeof habit === 'string' ? [] : habit.slice(0, 1)))
    return flags.filter(flag => optionOf(command, flag) === undefined).map(flag => `${path} ${flag}`)
  })
  t.strictSame(missing, [])
})

test('the help begins with produce and consume, and config refuses a word that finds nothing', async t => {
  const [help, misspelt, unknown] = await Promise.all(
    [['--help'], ['config', 'gett'], ['config', 'nothing']].map(args => startMoldau(args).ended)
  )
  t.match(help?.out, /help for command\n\nRecords:\n {2}produce .*\n {2}consume .*\nRun brokers:\n {2}start /s)
  shows(t, misspelt, { code: 2, out: '', err: "moldau: unknown command 'gett'; did you mean get?\n" })
  shows(t, unknown, { code: 1, out: '', err: /^moldau: no setting has 'nothing' in its name/ })
})

test('habits reach a broker, even with a name that is a flag of moldau', async t => {
  const { broker } = await brokerWith(t, { '-V': 1 })
  const nowhere = { bootstrap: '127.0.0.1:1' }
  await run(nowhere, ['-b', broker.bootstrap, 'produce', '--topic', '-V', '-k', '-V'], 'a\n')
  const words = ['topic', 'consume', '-t', '-V', '-e', '--format', '%k %v', '--brokers', broker.bootstrap]
  t.strictSame(await run(nowhere, words), { code: 0, out: '-V a\n', err: '' })
})
