// The client libraries with which the application can run, and the commands that start it.

import { join } from 'node:path'
import { OWN, REGISTER, STOCK } from '../client/names.ts'
import { type Command, goProgram, javaProgram, pythonProgram } from '../programs/commands.ts'

export interface Client {
  readonly name: string
  readonly command: Command
}

const SERVICES = join(import.meta.dirname, 'services.ts')
const services = (from: string, ...nodeOptions: string[]): Command => [process.execPath, ...nodeOptions, SERVICES, from]

const COMMANDS: Readonly<Record<string, () => Command | Promise<Command>>> = {
  [STOCK]: () => services(STOCK),
  [OWN]: () => services(OWN),
  [REGISTER]: () => services(STOCK, '--import', import.meta.resolve(REGISTER)),
  java: () => javaProgram('JavaServices.java', ['-XX:TieredStopAtLevel=1']),
  librdkafka: () => pythonProgram('services.py'),
  'franz-go': () => goProgram('./services')
}

export const CLIENT_NAMES = Object.keys(COMMANDS)

/** Compiles the program if that is needed. */
export async function clientOf(name: string): Promise<Client> {
  return { name, command: await COMMANDS[name]!() }
}
