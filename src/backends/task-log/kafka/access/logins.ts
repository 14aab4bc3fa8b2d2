/**
 * The SASL mechanisms that `client/kafkajs-login.ts` logs in with. Each attempt reads the current password or token,
 * so credentials can be rotated while a node runs.
 */
import type { Mechanism, SASLOptions } from "kafkajs";
import { describeClaims, type TokenSource, withoutSecrets } from "./token.ts";

export type PasswordMechanism = "plain" | "scram-sha-256" | "scram-sha-512";

export interface Login {
  readonly mechanism: PasswordMechanism | "oauthbearer";
  readonly tokens?: TokenSource;
  /** @throws VouchError `refused` if an operator must change something, `unavailable` if a retry may help */
  attempt(): Promise<LoginAttempt>;
}

export interface LoginAttempt {
  readonly sasl: SASLOptions | Mechanism;
  /** Call this if the broker rejects the attempt. Turns the broker's reason into a message for the user. */
  refused(reason: string): string;
}

export function passwordLogin(mechanism: PasswordMechanism, username: string, currentPassword: () => string): Login {
  return {
    mechanism,
    async attempt() {
      const password = currentPassword();
      const hint = password === password.trim() ? "" : "; the password begins or ends with a space or a line break";
      return {
        sasl: { mechanism, username, password } as SASLOptions,
        refused: (reason) => `the broker refused user ${username} or its password: ${reason}${hint}`,
      };
    },
  };
}

export function tokenLogin(tokens: TokenSource, source: string, extensions: Readonly<Record<string, string>>): Login {
  return {
    mechanism: "oauthbearer",
    tokens,
    async attempt() {
      const token = await tokens.token();
      const fields = Object.entries({ auth: `Bearer ${token.value}`, ...extensions });
      const message = `n,,\x01${fields.map(([name, value]) => `${name}=${value}\x01`).join("")}\x01`;
      return {
        sasl: { mechanism: "oauthbearer", authenticationProvider: (broker) => exchange(broker, message) },
        refused(reason) {
          tokens.refused?.(token);
          const claims = describeClaims(token);
          const refused = `the broker refused the token of ${source}: ${withoutSecrets(reason, [token.value])}`;
          return claims === "" ? refused : `${refused}; the token has ${claims}`;
        },
      };
    },
  };
}

type Provider = Mechanism["authenticationProvider"];

const SIZE_BYTES = 4;

/**
 * Our own OAUTHBEARER exchange. A broker that rejects the token responds with a reason but without an error code
 * (RFC 7628), and kafkajs's exchange takes such a response for a success.
 */
function exchange({ saslAuthenticate }: Parameters<Provider>[0], message: string): ReturnType<Provider> {
  const bytes = Buffer.concat([Buffer.alloc(SIZE_BYTES), Buffer.from(message)]);
  bytes.writeInt32BE(bytes.length - SIZE_BYTES);
  return {
    async authenticate() {
      const reason = await saslAuthenticate({
        request: { encode: () => bytes },
        response: {
          decode: (response: Buffer) => response,
          parse: (response: Buffer) => response.toString("utf8", SIZE_BYTES),
        },
      });
      if (reason !== "") throw new Error(String(reason));
    },
  };
}
