"""Crashes, full disks and bad input. Their code is in the harness, because tests/chaos repeats most of them under its own load."""
import faults_crash
import faults_disk
import faults_input
import faults_memory
import pytest
from layouts import ALL, WITHOUT_TLS


def test_disk_dies(bench, note):
    note(faults_disk.disk_dies(bench))


def test_disk_full_one(bench, note):
    note(faults_disk.disk_full_one(bench))


def test_disk_full_all(bench, note):
    note(faults_disk.disk_full_all(bench))


@pytest.mark.layouts(ALL)
@pytest.mark.alone  # all kills within 100 ms
def test_kill_all(bench, note):
    note(faults_crash.kill_all(bench))


@pytest.mark.layouts(ALL)
@pytest.mark.alone  # new leaders within 4 s
def test_freeze_leader(bench, note):
    note(faults_crash.freeze_leader(bench))


@pytest.mark.layouts(WITHOUT_TLS)
@pytest.mark.alone  # new leaders within 4 s
def test_read_back_moved(bench, note):
    note(faults_crash.read_back_moved(bench))


@pytest.mark.layouts(ALL)
def test_rolling_restart(bench, note):
    note(faults_crash.rolling_restart(bench))


@pytest.mark.smoke
def test_power_cut(bench, note):
    note(faults_crash.power_cut(bench))


@pytest.mark.smoke
def test_power_cut_control(bench, note):
    note(faults_crash.power_cut_control(bench))


@pytest.mark.smoke
def test_wiped_directory(bench, note):
    note(faults_crash.wiped_directory(bench))


@pytest.mark.smoke
def test_no_quorum(bench, note):
    note(faults_crash.no_quorum(bench))


def test_malformed(bench, note):
    note(faults_input.malformed(bench))


def test_few_descriptors(bench, note):
    note(faults_input.few_descriptors(bench))


@pytest.mark.alone  # 20 large requests within 12 s
def test_memory_limit(bench, note):
    note(faults_memory.memory_limit(bench))
