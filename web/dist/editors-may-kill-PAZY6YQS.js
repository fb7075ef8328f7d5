import{a as o}from"./chunk-HGWXKHW6.js";import"./chunk-O35ECM72.js";import"./chunk-K72ICU72.js";export{o as letEditorsKill};
