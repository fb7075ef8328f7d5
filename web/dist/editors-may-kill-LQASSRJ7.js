import{a as o}from"./chunk-43Z3NOML.js";import"./chunk-VOH74THN.js";import"./chunk-K2ZMXHTH.js";export{o as letEditorsKill};
