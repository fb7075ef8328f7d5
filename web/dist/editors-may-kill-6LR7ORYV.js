import{a as o}from"./chunk-K5DQHVSU.js";import"./chunk-OF4OKUYV.js";import"./chunk-6XEQQVT4.js";export{o as letEditorsKill};
