# Prints a line that starts with "skip" for everything that the log of a check has skipped. Go tests with the same reason share a line.

function add_test(name, reason) {
	sub(/.*run it with: /, "run with ", reason)
	if (!count[reason]++) {
		reasons[++total] = reason
		first[reason] = name
	}
}

/^skip / { print }

# The reason of a Go test is the last line that it logs. gotestsum prints it after the name, and go test -v before.
/^ +[^ ]+\.go:[0-9]+: / { logged = $0; sub(/^ +[^ ]+ /, "", logged) }
pending != "" && !/^ / { add_test(pending, logged); pending = "" }
/^=== SKIP: / { pending = $(NF - 1); logged = "see the log" }
/^--- SKIP: / { add_test($3, logged) }
/^ +--- SKIP: / && pending == "" { add_test($3, "see the log") }

# The totals of Node and pytest.
/^(#|ℹ) skipped [1-9]/ || /[0-9] skipped.* in [0-9.]+s/ && !/^DONE / { print "skip tests of " check ": " $0 }

END {
	if (pending != "") add_test(pending, logged)
	for (i = 1; i <= total; i++) {
		reason = reasons[i]
		print "skip " first[reason] (count[reason] > 1 ? " and " count[reason] - 1 " more" : "") " in " check ": " reason
	}
}
