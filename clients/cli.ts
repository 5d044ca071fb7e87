// Runs the command line. The exit code is 2 for wrong usage and 1 for a failed operation. In both cases one line is
// printed on standard error. Results go to standard output.
import { CommanderError } from 'commander'
import { isFailure } from '../protocol/failure.ts'
import { translated, withCommandFirst } from './commands/arguments/translate.ts'
import { handleOutputFailures } from './commands/base/output-failure.ts'
import { note } from './commands/base/print.ts'
import { addCommands } from './commands/index.ts'
import { config, program } from './program.ts'

/** Ends the command. Prints one line for an expected failure, and the stack for a bug. */
function endWith(error: unknown): void {
  if (error instanceof CommanderError) {
    // commander has already printed a message. commander also throws after printing the help or the version, and that
    // case is not a failure.
    process.exitCode = error.exitCode === 0 ? 0 : 2
    return
  }
  const operational = isFailure(error)
  note(operational ? `moldau: ${error.message}` : `moldau: ${error instanceof Error ? error.stack : error}`)
  // Exits explicitly, because parts of the broker may already be running and would keep the process alive.
  process.exit(isFailure(error, 'ERR_USAGE') ? 2 : 1)
}

async function run(): Promise<void> {
  // A broker goes on without its output, and its exit code is about its data.
  if (process.argv[2] === 'start') process.stdout.on('error', () => {})
  else handleOutputFailures()
  // Kafka's scripts have their own syntax of flags, and exit codes of their own.
  if (process.argv[2] === 'kafka-script') {
    return await (await import('./kafka-scripts/scripts.ts')).runScript(process.argv.slice(3))
  }
  const words = withCommandFirst(process.argv.slice(2))
  await addCommands(program, config, words[0] ?? '')
  if (words[0] === 'image') (await import('./image/command.ts')).define(program.command('image'))
  await program.parseAsync([...translated(program, words)], { from: 'user' })
}

run().catch(endWith)
