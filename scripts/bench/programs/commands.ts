// The commands that start the programs of this folder, which are written in other languages.
import { execFileSync, spawnSync } from 'node:child_process'
import { tmpdir } from 'node:os'
import { delimiter, join } from 'node:path'
import { kafkaJars } from '../../kafka/java-program.ts'
import { findKafka, KAFKA_PREREQUISITES } from '../../kafka/launcher.ts'
import { which } from '../../kafka/process.ts'
import { freshDirectory } from '../subjects/launch.ts'
import { CannotRun } from '../workload.ts'

const SOURCES = import.meta.dirname

export type Command = [program: string, ...words: string[]]

/** Returns the path of the compiled program or library. */
export function compileC(file: string, flags: readonly string[] = []): string {
  if (which('cc') === undefined) throw new CannotRun('a C compiler (cc) is missing')
  const output = join(freshDirectory(tmpdir()), 'compiled')
  execFileSync('cc', ['-O2', join(SOURCES, file), ...flags, '-o', output], { stdio: 'pipe' })
  return output
}

export async function goProgram(folder: string): Promise<Command> {
  const program = join(freshDirectory(tmpdir()), 'franz')
  try {
    execFileSync('go', ['build', '-o', program, folder], { cwd: SOURCES, stdio: 'pipe' })
  } catch (error) {
    throw new CannotRun(
      `the program with franz-go was not built (its download needs --system-network): ${(error as Error).message}`
    )
  }
  return [program]
}

export async function javaProgram(file: string, flags: readonly string[] = []): Promise<Command> {
  const program = findKafka()
  if (program === undefined) throw new CannotRun(KAFKA_PREREQUISITES)
  const jars = await kafkaJars({ program })
  return ['java', '-Xmx512m', '-XX:+UseSerialGC', ...flags, '-cp', jars.join(delimiter), join(SOURCES, file)]
}

/** Debian's package is for Debian's Python, which need not be the first on the path. */
export function pythonProgram(file: string): Command {
  const hasClient = (python: string) => spawnSync(python, ['-c', 'import confluent_kafka']).status === 0
  const python = ['python3', '/usr/bin/python3'].find(hasClient)
  if (python === undefined) throw new CannotRun("Python's confluent-kafka is missing")
  return [python, join(SOURCES, file)]
}
