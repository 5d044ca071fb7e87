// The step of the image's entry that runs as root: chooses the user of the container, and gives it the data directories
// that belong to root, as those of new volumes do.
import { existsSync, lchownSync, readdirSync, statSync } from 'node:fs'
import { dirname, join, resolve } from 'node:path'
import { completeSources } from '../../broker/config/images/complete.ts'
import { readList } from '../../broker/config/settings/setting.ts'
import { gather } from '../../broker/config/sources/sources.ts'
import { isFailure } from '../../protocol/failure.ts'
import { META_PROPERTIES } from '../../storage/catalog/directory/checkpoints.ts'
import { makePrivateDirectory } from '../../storage/files/private-directory.ts'
import { argumentsOfStart } from './arguments.ts'

interface Owner {
  readonly uid: number
  readonly gid: number
}

const MOLDAU: Owner = { uid: 1000, gid: 1000 }

/** `words` are the command of the container. Returns `USER:GROUP`. */
export async function ownData(words: readonly string[], own: string): Promise<string> {
  const directories = await directoriesOf(words, own)
  const places = [...directories.map(each => nearestExisting(join(each, META_PROPERTIES))), nearestExisting(own)]
  const owner = places.map(each => statSync(each)).find(each => each.uid !== 0) ?? MOLDAU
  for (const directory of [own, ...directories]) {
    try {
      give(directory, owner, directory === own || directory.startsWith(`${own}/`))
    } catch {
      // The volume is read-only, or root may not change owners. The broker reports it if it cannot write.
    }
  }
  return `${owner.uid}:${owner.gid}`
}

/** The data directories of a container with this command. */
export async function directoriesOf([command = '', ...words]: readonly string[], own: string): Promise<string[]> {
  // The other settings may be incomplete until the command has exported its variables.
  const onlyDirectories = Object.entries(process.env).filter(([name]) => /^MOLDAU_IMAGE_|_DIRS?$/.test(name))
  for (const env of [process.env, Object.fromEntries(onlyDirectories)]) {
    try {
      const named = command === 'start' ? argumentsOfStart(words) : {}
      const { values } = gather((await completeSources({ ...named, env })).sources)
      return ['log.dirs', 'metadata.log.dir']
        .flatMap(key => readList(values.get(key)?.text ?? ''))
        .map(each => resolve(each))
    } catch (error) {
      if (!isFailure(error)) throw error
    }
  }
  return [own]
}

function nearestExisting(path: string): string {
  return existsSync(path) ? path : nearestExisting(dirname(path))
}

function give(directory: string, { uid, gid }: Owner, isOfImage: boolean): void {
  const isNew = makePrivateDirectory(directory)
  if (!isNew && statSync(directory).uid !== 0) return
  // A mistaken log.dirs must not change the owner of other files.
  const isEmpty = readdirSync(directory).every(name => name === 'lost+found' || name.startsWith('.'))
  const isOfBroker = isOfImage || existsSync(join(directory, META_PROPERTIES))
  if (!isOfBroker && (!isEmpty || (statSync(directory).mode & 0o002) !== 0)) return
  if (isOfBroker) giveContent(directory, { uid, gid })
  lchownSync(`${directory}/`, uid, gid)
}

/** Does not follow links. */
function giveContent(directory: string, owner: Owner): void {
  for (const entry of readdirSync(directory, { withFileTypes: true })) {
    if (entry.isDirectory()) giveContent(join(directory, entry.name), owner)
    lchownSync(join(directory, entry.name), owner.uid, owner.gid)
  }
}
