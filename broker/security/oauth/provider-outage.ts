// The failure of an identity provider that cannot be reached or is overloaded. A later attempt may succeed.
import { MoldauError } from '../../../protocol/failure.ts'

export class ProviderOutage extends MoldauError {
  constructor(message: string) {
    super('ERR_CONFIG', message)
  }
}
