import{a as o}from"./chunk-VROCG3ZW.js";import"./chunk-YFGLEWJX.js";import"./chunk-B5PMMS4K.js";export{o as letEditorsKill};
