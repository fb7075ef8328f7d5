import{a as o}from"./chunk-ZY65DOFI.js";import"./chunk-EEGYJNZ6.js";import"./chunk-5ESWVJF4.js";export{o as letEditorsKill};
