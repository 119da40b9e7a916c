# Prints the first lines that each failed test wrote, or the end of the output if no test failed.
# It is given the output of a step twice: `go test -v` mixes the lines of parallel tests, and says
# only at the end which of them failed.
NR == FNR {
	if ($1 == "---" && $2 == "FAIL:") {
		failed[$3] = 1
		any = 1
	}
	total = NR
	next
}
!any { if (FNR > total - 30) print substr($0, 1, 300); next }
$1 == "===" { test = $3; next }
$1 == "---" { test = $3 }
/^(ok|FAIL|PASS)/ { test = "" }
/^(FAIL\t|panic:)/ { print }
/^WARNING: DATA RACE/ { race = 30 }
# The test's own lines are counted apart, so that the log of an instance cannot crowd out the error.
{ own = $1 ~ /\.go:[0-9]+:$/ }
race-- > 0 || (test in failed && shown[test, own]++ < 15) { print substr($0, 1, 300) }
