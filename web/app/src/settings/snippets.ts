// The install commands and example programs of the Connect screen. browser/first-hour.test.mjs runs them.

export interface SnippetInput {
  url: string;
  key: string;
  flag: string;
  /** The flag's value type. */
  type: string;
  application: string;
  /** Only the server-side SDKs have this option. */
  sampleContexts?: boolean;
}

export interface Sdk {
  name: string;
  label: string;
  /** The kind of token that it needs. */
  kind: "srv" | "cli";
  requires: string;
  /** How far a provider of another project was tested. The SDKs of hoist have none. */
  caveat?: string;
  install?: string;
  file?: string;
  run?: string;
  /** The line that counts the requests of a web application, and where it belongs. */
  middleware?: { code: string; hint: string };
  code: (input: SnippetInput) => string;
}

/** quote returns a string literal for Go, JavaScript, Python, Java and similar languages. */
export const quote = (text: string) => JSON.stringify(text);

const shellQuote = (text: string) => `'${text.replaceAll("'", `'\\''`)}'`;

/** The getter and the default value for each value type. */
type Getters = Record<"boolean" | "string" | "number" | "object", [getter: string, fallback: string]>;

/** call returns the getter for the flag's type, with the flag's key and a default as its arguments. */
export function call(getters: Getters, { flag, type }: SnippetInput, context = ""): string {
  const [getter, fallback] = getters[type === "boolean" || type === "string" || type === "number" ? type : "object"];
  return `${getter}(${[quote(flag), fallback, context].filter(Boolean).join(", ")})`;
}

function go(input: SnippetInput): string {
  const object = input.type === "object";
  const evaluation = call(
    { boolean: ["Bool", "false"], string: ["String", '""'], number: ["Float", "0"], object: ["Object", "evaluator.Value{}"] },
    input,
    "user",
  );
  const value = `flags.${evaluation}`;
  return `package main

import (
	"context"
	"fmt"
	"log"
	"time"

	"github.com/hoistflags/hoist-go"
${object ? '\t"github.com/hoistflags/hoist-go/evaluator"\n' : ""})

func main() {
	ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
	defer cancel()
	// Keep one client for the life of the process.
	flags, err := hoist.Open(ctx, hoist.Config{
		Addr:        ${quote(input.url)},
		Token:       ${quote(input.key)},
		Application: ${quote(input.application)},${input.sampleContexts ? "\n\n\t\tSampleContexts: true," : ""}
	})
	if err != nil {
		log.Fatal(err)
	}
	defer flags.Close()

	user, err := hoist.ContextFrom(map[string]any{"targetingKey": "user-1"})
	if err != nil {
		log.Fatal(err)
	}
	value := ${value}
	fmt.Println(${quote(`${input.flag}:`)}, ${object ? "string(value.AppendJSON(nil))" : "value"})
}
`;
}

const node = (input: SnippetInput) => {
  const evaluation = call(
    { boolean: ["boolean", "false"], string: ["string", '""'], number: ["number", "0"], object: ["object", "{}"] },
    input,
    "user",
  );
  return `import { Client } from "hoistflags";

// Keep one client for the life of the process.
const flags = await Client.open({
  addr: ${quote(input.url)},
  token: ${quote(input.key)},
  application: ${quote(input.application)},${input.sampleContexts ? "\n  sampleContexts: true," : ""}
});

const user = { targetingKey: "user-1" };
const value = flags.${evaluation};
console.log(${quote(`${input.flag}:`)}, value);

await flags.close();
`;
};

const python = (input: SnippetInput) => {
  const evaluation = call(
    { boolean: ["boolean", "False"], string: ["string", '""'], number: ["number", "0"], object: ["object", "{}"] },
    input,
    "user",
  );
  return `from hoistflags import Client

# Keep one client for the life of the process.
with Client(
    ${quote(input.url)},
    token=${quote(input.key)},
    application=${quote(input.application)},${input.sampleContexts ? "\n    sample_contexts=True," : ""}
) as flags:
    flags.wait_ready()

    user = {"targetingKey": "user-1"}
    value = flags.${evaluation}
    print(${quote(`${input.flag}:`)}, value)
`;
};

const java = (input: SnippetInput) => {
  const evaluation = call(
    { boolean: ["getBoolean", "false"], string: ["getString", '""'], number: ["getDouble", "0"], object: ["getObject", "Map.of()"] },
    input,
    "user",
  );
  return `import com.github.hoistflags.Context;
import com.github.hoistflags.HoistClient;
import com.github.hoistflags.Options;
${input.type === "object" ? "import java.util.Map;\n" : ""}
public class Main {
  public static void main(String[] args) {
    Options options = Options.builder()
        .addr(${quote(input.url)})
        .token(${quote(input.key)})
        .application(${quote(input.application)})${input.sampleContexts ? "\n        .sampleContexts(true)" : ""}
        .build();
    // Keep one client for the life of the process.
    try (HoistClient flags = HoistClient.open(options)) {
      Context user = Context.of("user-1");
      var value = flags.${evaluation};
      System.out.println(${quote(`${input.flag}: `)} + value);
    }
  }
}
`;
};

const browser = (input: SnippetInput) => {
  const evaluation = call(
    {
      boolean: ["getBooleanValue", "false"],
      string: ["getStringValue", '""'],
      number: ["getNumberValue", "0"],
      object: ["getObjectValue", "{}"],
    },
    input,
  );
  return `import { OpenFeature } from "@openfeature/web-sdk";
import { HoistProvider } from "hoistflags-browser";

const provider = new HoistProvider({
  addr: ${quote(input.url)},
  token: ${quote(input.key)},
});
await OpenFeature.setProviderAndWait(provider, { targetingKey: "user-1" });

// Browsers get only flags that are available to client-side SDKs.
const flags = OpenFeature.getClient();
const value = flags.${evaluation};
console.log(${quote(`${input.flag}:`)}, value);
`;
};

const curl = ({ url, key, flag, application }: SnippetInput) => `curl -sS ${shellQuote(`${url}/ofrep/v1/evaluate/flags/${flag}`)} \\
  -H ${shellQuote(`Authorization: Bearer ${key}`)} \\
  -H ${shellQuote(`Hoist-Application: ${application}`)} \\
  -H 'Content-Type: application/json' \\
  -d '{"context": {"targetingKey": "user-1"}}'
`;

/** The placeholder for a clone of hoist, from which the SDKs are built. */
export const clonePath = "path/to/hoist";

export const sdks: [Sdk, ...Sdk[]] = [
  {
    name: "go",
    label: "Go",
    kind: "srv",
    requires: "Needs Go 1.24 or later, and Go 1.27 for make. Run it in your module.",
    install: [
      `make -C ${clonePath} package-go`,
      `cp -R ${clonePath}/bin/hoist-go .`,
      "go mod edit -require github.com/hoistflags/hoist-go@v0.0.0",
      "go mod edit -replace github.com/hoistflags/hoist-go=./hoist-go",
    ].join("\n"),
    file: "main.go",
    run: "go mod tidy && go run main.go",
    code: go,
    middleware: {
      code: 'server := &http.Server{Addr: ":8080", Handler: flags.Middleware(mux)}',
      hint: "Make this your outermost handler, and evaluate through `flags.WithContext(r.Context())`.",
    },
  },
  {
    name: "node",
    label: "Node",
    kind: "srv",
    requires: "Needs Node 20 or later.",
    install: `make -C ${clonePath} package-node\nnpm install ${clonePath}/bin/hoistflags.tgz`,
    file: "main.mjs",
    run: "node main.mjs",
    code: node,
    middleware: { code: "flags.countHttpRequests();", hint: "Call this before your server handles requests." },
  },
  {
    name: "python",
    label: "Python",
    kind: "srv",
    requires: "Needs Python 3.10 or later.",
    install: `pip install ${clonePath}/sdk/python`,
    file: "main.py",
    run: "python3 main.py",
    code: python,
    middleware: {
      code: "application = flags.wsgi_middleware(application)",
      hint: "Add this after your other middleware. For ASGI, use `flags.asgi_middleware`.",
    },
  },
  {
    name: "java",
    label: "Java",
    kind: "srv",
    requires:
      "Needs Java 17 or later, and Maven. It installs io.github.hoistflags:hoistflags in your local Maven repository, and prints the version.",
    install: `make -C ${clonePath} package-java`,
    file: "Main.java",
    run: `java -cp ${clonePath}/sdk/java/target/hoistflags.jar Main.java`,
    code: java,
    middleware: {
      code: "@Bean HoistFilter flagsFilter(HoistClient flags) { return new HoistFilter(flags); }",
      hint: "Add this bean, or use `hoistflags-spring-boot-starter`. Without Spring, register `HoistFilter` as the first servlet filter.",
    },
  },
  {
    name: "browser",
    label: "Browser",
    kind: "cli",
    requires: "Needs a bundler, such as Vite or esbuild.",
    install: `make -C ${clonePath} package-browser\nnpm install ${clonePath}/bin/browser/hoistflags-browser.tgz @openfeature/web-sdk`,
    file: "flags.js",
    code: browser,
  },
  {
    name: "curl",
    label: "curl",
    kind: "srv",
    requires: "The server evaluates the flag. OpenFeature's OFREP providers send the same request.",
    code: curl,
  },
];

/** parseServerUrl returns the URL without a trailing slash, or undefined if it is not a plain HTTP or HTTPS URL. */
export function parseServerUrl(text: string): string | undefined {
  const trimmed = text.trim();
  if (!/^https?:\/\/[^\s?#@,]+$/i.test(trimmed) || !URL.canParse(trimmed)) {
    return undefined;
  }
  return new URL(trimmed).href.replace(/\/+$/, "");
}

/** isApplicationName reports whether every SDK reports the name unchanged. */
export const isApplicationName = (name: string): boolean => /^[A-Za-z0-9][\w.-]{0,127}$/.test(name);
