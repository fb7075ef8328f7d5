import{a as o}from"./chunk-KLI7EQBK.js";import"./chunk-HOJAJD77.js";import"./chunk-4WTJ53B7.js";export{o as letEditorsKill};
