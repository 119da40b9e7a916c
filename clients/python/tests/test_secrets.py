"""A secret of pydantic never enters the journal, and a run that has one already goes on."""

import logging
import unittest
from dataclasses import dataclass

import interlok_ha as ha
from interlok_ha import _secrets, _socket, testing

try:
    from pydantic import BaseModel, PrivateAttr, SecretStr
except ImportError:
    raise unittest.SkipTest("check.sh installs pydantic") from None


class Login(BaseModel):
    password: SecretStr


class Client(BaseModel):
    _token: SecretStr = PrivateAttr(default=SecretStr("hush"))


@dataclass
class Account:
    logins: list[Login]


LOGIN = Login(password=SecretStr("hush"))


class Secrets(unittest.TestCase):
    def setUp(self) -> None:
        logging.disable(logging.CRITICAL)
        self.addCleanup(logging.disable, logging.NOTSET)

    def test_start_and_send_name_the_field_but_not_the_secret(self) -> None:
        flow = ha.workflow(name=self.id())(lambda it: None)
        for field, value in {"logins.password": Account([LOGIN]), "_token": Client()}.items():
            with self.subTest(field), testing.Instance():
                self.assertRaisesRegex(ValueError, f"field {field} has a SecretStr(?!.*hush)", flow.start, "1", value)
                self.assertRaisesRegex(ValueError, f"field {field} has", flow.send, "1", "login", value, key="k")

    def test_run_may_pass_on_only_the_secret_that_its_journal_has(self) -> None:
        child = ha.workflow(name=self.id() + "-child")(lambda it: it)

        @ha.workflow(name=self.id())
        def relay(login: Login, adds_another: bool) -> object:
            echoed = child.call(ha.step(lambda: login, name="echo")())
            return Login(password="other") if adds_another else echoed

        with testing.Instance():
            with _secrets.allowed():  # An earlier release has stored these runs.
                relay.start("own", LOGIN, False)
                relay.start("other", LOGIN, True)
            self.assertEqual(relay.wait("own"), LOGIN)
            self.assertRaisesRegex(ha.GivenUp, "result of the workflow.* has a SecretStr", relay.wait, "other")

    def test_result_or_input_of_a_child_gives_the_run_up(self) -> None:
        child = ha.workflow(name=self.id() + "-child")(lambda it: None)
        for name, body in {
            "step": lambda: ha.step(lambda: LOGIN, name="log in")() and None,
            "result": lambda: LOGIN,
            "child": lambda: child.call(LOGIN),
        }.items():
            with self.subTest(name), self.assertRaisesRegex(ha.GivenUp, "field password has a SecretStr"):
                testing.run(ha.workflow(name=self.id() + name)(body))

    def test_run_whose_input_has_a_secret_goes_on(self) -> None:
        @ha.workflow(name=self.id())
        def measure(login: Login) -> int:
            return len(login.password.get_secret_value())

        with testing.Instance():
            _socket.post("start", measure._name("given") | {"input": {"password": "hush"}, "form": "given"})
            with _secrets.allowed():
                measure.start("typed", LOGIN)
            self.assertEqual([measure.wait("given"), measure.wait("typed")], [4, 4])

    def test_recorded_start_of_a_child_with_a_secret_is_replayed(self) -> None:
        child = ha.workflow(name=self.id() + "-child")(lambda it: "done")
        is_recorded = []

        @ha.workflow(name=self.id())
        def parent() -> object:
            if not is_recorded:
                with _secrets.allowed():
                    is_recorded.append(child.spawn(LOGIN))
                ha.sleep(60)
            started = child.spawn(LOGIN)
            ha.sleep(60)
            return ha.receive(started)

        self.assertEqual(testing.run(parent), "done")
