import{a as o}from"./chunk-NR5W56T5.js";import"./chunk-ZXDT3Q3I.js";import"./chunk-APAAW2RJ.js";export{o as letEditorsKill};
