// A marker file beside meta.properties. It records that this node started a new cluster while it was a voter of another
// one (../founding.ts). Without the marker, a supervisor would restart the node, which would accept records again.
import path from 'node:path'
import { MoldauError } from '../../../protocol/failure.ts'
import type { Files } from '../../../storage/files/files.ts'

/** `directory` is the directory of the metadata log. */
function fileOf(directory: string): string {
  return path.join(path.dirname(directory), 'moldau-second-cluster')
}

/** Writes the marker, and then throws ERR_WRONG_DIRECTORY. */
export async function markSecondCluster(files: Files, directory: string): Promise<never> {
  await files.writeFileAtomically(fileOf(directory), Buffer.from('\n'), true)
  throw refusal(directory)
}

/** Throws ERR_WRONG_DIRECTORY if the marker exists. */
export async function refuseSecondCluster(files: Files, directory: string): Promise<void> {
  if ((await files.stat(fileOf(directory))) !== null) throw refusal(directory)
}

function refusal(directory: string): MoldauError {
  const parts = [
    'this node started a new cluster on an empty directory, but another cluster has it as a voter',
    'to rejoin that cluster, name its voters in controller.quorum.bootstrap.servers instead of this node, and start ' +
      'with empty log directories, keeping the present ones for any records that clients have written here',
    `to run this node as a separate cluster, remove it from the voters of the other one, and delete ${fileOf(directory)}`
  ]
  return new MoldauError('ERR_WRONG_DIRECTORY', `${path.dirname(directory)}: ${parts.join('; ')}`)
}
