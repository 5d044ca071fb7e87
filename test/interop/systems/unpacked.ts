// Where .ci/install puts the tools that it does not install into the system.
import { join } from 'node:path'
import { cache } from '../frame/cache.ts'

export function unpacked(path: string): string {
  return join(process.env.TOOLS ?? join(cache, 'tools'), path)
}
