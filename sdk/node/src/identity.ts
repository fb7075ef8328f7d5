import { randomUUID } from "node:crypto";
import { hostname } from "node:os";
import { parse } from "node:path";
import { create } from "@bufbuild/protobuf";
import { ClientInfoSchema, type ClientInfo } from "./api/hoist/v1/sync_pb.js";
import { clip } from "./counter.js";
import { MAX_NAME_BYTES, type Options } from "./options.js";

/** The version in package.json, which a bundled application does not have. Packaging replaces this placeholder in both. */
export const VERSION = "0.0.0-dev";

/** Fills in the defaults and starts a new session. The Go and Python SDKs read the same HOIST_ and OTEL_ variables. */
export function identify({ application, applicationVersion, instance }: Options, env = process.env): ClientInfo {
  const script = parse(process.argv[1] ?? "node").name;
  return create(ClientInfoSchema, {
    session: randomUUID(),
    application: firstName(application, env.HOIST_APPLICATION, env.OTEL_SERVICE_NAME, env.npm_package_name, script),
    applicationVersion: firstName(applicationVersion, env.HOIST_APPLICATION_VERSION, env.npm_package_version),
    instance: firstName(instance, env.HOIST_INSTANCE, hostname()),
    sdk: "node",
    sdkVersion: VERSION,
  });
}

function firstName(...candidates: (string | undefined)[]): string {
  return clip(candidates.map((name) => name?.trim()).find(Boolean) ?? "", MAX_NAME_BYTES);
}
