// Starts Java programs of this folder that are compiled against Kafka's libraries.
import type { ChildProcess } from 'node:child_process'
import { delimiter } from 'node:path'
import { launch, run } from './process.ts'
import { SHORT_LIVED_JVM, sourceOf, type Tools } from './tools.ts'

let jars: Promise<string[]> | undefined

/** Returns the paths of Kafka's libraries. Only the launcher of Kafka's tools knows them, so this asks a JVM that the
 *  launcher starts. */
export function kafkaJars({ program }: Pick<Tools, 'program'>): Promise<string[]> {
  const env = { KAFKA_OPTS: '-XshowSettings:properties --dry-run' }
  jars ??= run(program, ['kafka.Kafka'], { env, limitMs: 600_000 }).then(({ stderr }) => {
    const paths = /java\.class\.path = (.*(?:\n {8}.*)*)/.exec(stderr)?.[1]
    if (paths === undefined) throw new Error(`${program} did not print a class path:\n${stderr}`)
    return paths.split('\n').map(path => path.trim())
  })
  return jars
}

/** Starts the program from its source, or from the folder `classes` of `compileJava`.
 *  The output goes to the file `output`, or to pipes. */
export function launchJava(
  name: string,
  classPath: string[],
  args: string[],
  { classes, ...options }: { classes?: string; output?: string } = {}
): ChildProcess {
  const [paths, main] = classes === undefined ? [classPath, sourceOf(name)] : [[classes, ...classPath], name]
  return launch('java', [...SHORT_LIVED_JVM.split(' '), '-cp', paths.join(delimiter), main, ...args], options)
}
