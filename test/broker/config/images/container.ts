// Loads the settings of a container that exists only as variables, files and mounts.
import { posix } from 'node:path'
import type { LoadedConfig } from '../../../../broker/config/config.ts'
import type { Disk } from '../../../../broker/config/images/draft.ts'
import type { Arguments } from '../../../../broker/config/sources/sources.ts'
import { loadStartSettings } from '../../../../broker/config/start-settings.ts'

export const ACLS = 'authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer'

interface Container extends Arguments {
  /** An error stands for a file that cannot be read. */
  readonly files?: Readonly<Record<string, string | Buffer | Error>>
  /** The places of named volumes. Without /data among them, /data is an anonymous volume. */
  readonly volumes?: readonly string[]
}

export function load(
  env: Record<string, string>,
  { files, volumes = [], ...rest }: Container = {}
): Promise<LoadedConfig> {
  const mounts = [
    ['/', '/'],
    [`/volumes/${'a'.repeat(64)}/_data`, '/data'],
    ...volumes.map(each => ['/volumes/own/_data', each])
  ]
  const mountinfo = mounts
    .filter(([, point], index) => index !== 1 || !volumes.includes(point!))
    .map(([root, point]) => `1 0 8:1 ${root} ${point} rw - ext4 /dev/sda1 rw`)
  const all: NonNullable<Container['files']> = { '/proc/self/mountinfo': mountinfo.join('\n'), ...files }
  const disk: Disk = {
    async readFile(path) {
      const content = all[path]
      if (content instanceof Error) throw content
      return content === undefined ? null : Buffer.from(content)
    },
    async stat(path) {
      const isDirectory = Object.keys(all).some(each => each.startsWith(`${path}/`))
      return isDirectory || path in all ? { isDirectory, sizeInBytes: 0, modifiedMs: 0 } : null
    },
    readdir: async path => Object.keys(all).flatMap(each => (posix.dirname(each) === path ? posix.basename(each) : []))
  }
  return loadStartSettings({ ...rest, env: { MOLDAU_IMAGE_DATA: '/data', ...env } }, disk)
}

export function listenersOf({ config }: LoadedConfig): string[] {
  return config.listeners.map(({ name, protocol, host, port }) => `${name} ${protocol} ${host}:${port}`)
}
