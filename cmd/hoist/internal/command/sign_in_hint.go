package command

// RestrictSignInHint is the remedy for an oidc_file that gives a role to every account of its issuer.
const RestrictSignInHint = `in oidc_file, set email_domains or replace group "*" with a group of your staff; ` +
	`email_domains: ["*"] admits every account`

// DifferingWorkloadsHint is the remedy for a workloads_file that differs from the cluster's bindings.
const DifferingWorkloadsHint = "give all servers the intended workloads_file, and send them SIGHUP"
