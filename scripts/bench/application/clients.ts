// The client libraries with which the application can run, and the commands that start it.

import { join } from 'node:path'
import { OWN, STOCK } from '../client/names.ts'
import { type Command, goProgram, javaProgram, pythonProgram } from '../programs/commands.ts'

export interface Client {
  readonly name: string
  readonly command: Command
}

const services = (from: string): Command => [process.execPath, join(import.meta.dirname, 'services.js'), from]

const COMMANDS: Readonly<Record<string, () => Command | Promise<Command>>> = {
  [STOCK]: () => services(STOCK),
  [OWN]: () => services(OWN),
  java: () => javaProgram('JavaServices.java', ['-XX:TieredStopAtLevel=1']),
  librdkafka: () => pythonProgram('services.py'),
  'franz-go': () => goProgram('./services')
}

export const CLIENT_NAMES = Object.keys(COMMANDS)

/** Compiles the program if that is needed. */
export async function clientOf(name: string): Promise<Client> {
  return { name, command: await COMMANDS[name]!() }
}
